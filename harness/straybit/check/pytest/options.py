"""Options of the pytest plugin.

Every pytest run imports this module, so it imports nothing but pytest.
"""

from __future__ import annotations

from pathlib import Path

import pytest

SEED: pytest.StashKey[int] = pytest.StashKey()
"""The key under which the plugin stores the seed."""

CHECK_OPTIONS = (
    ("flips", "500", "Maximum number of bits to flip."),
    ("time", "60s", "Time limit for everything after the usual run of the tests."),
    ("link", "", "Flip only on the links to these servers, as HOST:PORT,HOST:PORT."),
    (
        "through",
        "",
        "Environment variables that hold a server's address, such as DATABASE_URL; "
        "for drivers written in C, "
        "and for other processes.",
    ),
    (
        "state",
        "",
        "Compare what tests leave behind: "
        "a URL (redis:, postgresql:, s3:), a folder with a / at its end, "
        "or a command. {worker} is replaced by the name of the pytest-xdist worker.",
    ),
    ("may-damage", "", "Other hosts whose data may be damaged, separated by commas."),
    ("baseline", "", "File of protected values; fail if one is no longer protected."),
    (
        "fail-under",
        "",
        "Fail if less than this percentage of the values is protected, such as 60%.",
    ),
    (
        "repeat",
        "",
        "Repeat only this flip from the report. Its own report goes to the subfolder `repeat`.",
    ),
    (
        "control",
        "",
        "Set to `yes` to change no bits. If anything still has an effect, a test is flaky.",
    ),
)
"""Name, default and help of each option for `--straybit-check`.

The ini option has underscores in its name.
"""


def dest(name: str) -> str:
    """Return an option's name in pytest's configuration."""
    return f"straybit_{name.replace('-', '_')}"


def setting(config: pytest.Config, name: str) -> str:
    """Return an option as given on the command line, else from the configuration file,
    else its default.
    """
    given = getattr(config.known_args_namespace, dest(name), None)
    return str(config.getini(dest(name)) if given is None else given)


def on_command_line(config: pytest.Config, *names: str) -> tuple[str, ...]:
    """Return those of these options that were given on the command line,
    to pass them on to another command.
    """
    values = ((name, getattr(config.known_args_namespace, dest(name), None)) for name in names)
    return tuple(f"--straybit-{name}={value}" for name, value in values if value is not None)


def report_folder(config: pytest.Config) -> Path:
    """Return the folder for the run's report.

    Checks and runs with clusters have different ones by default.
    """
    usual = "straybit-out/check" if config.getoption("straybit_check") else "straybit-out/pytest"
    return config.rootpath / (setting(config, "report") or usual)
