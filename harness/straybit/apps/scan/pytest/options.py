"""Options of the pytest plugin.

Every pytest run imports this module, so it imports only pytest and the standard library.
"""

from __future__ import annotations

import re
import shlex
import tomllib
import warnings
from pathlib import Path

import pytest

SEED: pytest.StashKey[int] = pytest.StashKey()
"""The key under which the plugin stores the seed."""
OUTPUT_FOLDER = "straybit-out"

CHECK_OPTIONS = (
    ("flips", "500", "Maximum number of bits to flip."),
    ("time", "60s", "Time limit for everything after the ordinary test run, such as 90s or 5m."),
    ("link", "", "Flip only on the links to these servers, as HOST:PORT,HOST:PORT."),
    (
        "through",
        "",
        "Environment variables that hold a server's address, such as DATABASE_URL; "
        "for drivers written in C, and for other processes.",
    ),
    (
        "state",
        "",
        "Compare what tests leave behind: "
        "a URL (redis:, postgresql:, s3:), a folder with a / at its end, "
        "or a command. {worker} is replaced by the name of the pytest-xdist worker.",
    ),
    ("may-damage", "", "Other hosts whose data may be damaged, separated by commas."),
    (
        "tls",
        "",
        "End TLS to servers on this machine, and flip bits inside it: "
        "`throwaway`, or the server's files as CERTIFICATE,KEY.",
    ),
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
    """Return an option from the command line, else from the configuration file, else its default.

    Numbers, booleans and lists from a TOML file are returned as on the command line.
    """
    given = getattr(config.known_args_namespace, dest(name), None)
    if given is not None:
        return str(given)
    value = _configured(config, name)
    if not isinstance(value, list):
        return str(value)
    words = [str(item) for item in value]
    if name == "state" and len(words) > 1:
        return shlex.join(words)  # a command and its arguments
    return ",".join(words)


def list_setting(config: pytest.Config, name: str) -> tuple[str, ...]:
    """Return the values of an option that may have several, separated by commas or white space."""
    return tuple(re.findall(r"[^,\s]+", setting(config, name)))


def is_on(config: pytest.Config, name: str) -> bool:
    """Return whether a flag is set on the command line or in the configuration file.

    Raises UsageError if the value in the file is neither true nor false.
    """
    if getattr(config.known_args_namespace, dest(name), False):
        return True
    try:
        value = _configured(config, name)
    except ValueError as error:
        raise pytest.UsageError(f"{dest(name)} must be true or false: {error}") from None
    if str(value).lower() not in ("true", "false"):
        raise pytest.UsageError(f"{dest(name)} must be true or false, not {value!r}")
    return str(value).lower() == "true"


def _configured(config: pytest.Config, name: str) -> object:
    """Return an option from the configuration file, whichever type it has there."""
    try:
        with warnings.catch_warnings():
            # pytest 9.2 announces that a list will become a TypeError, which is handled below.
            warnings.simplefilter("ignore", pytest.PytestDeprecationWarning)
            return config.getini(dest(name))
    except (TypeError, pytest.UsageError) as error:
        # In its own TOML tables, pytest 9 accepts only one type for each option.
        # Ours take several: `90` or "5m", "DATABASE_URL" or a list.
        is_wrong_type = isinstance(error.__cause__ or error, TypeError)  # later versions wrap it
        if not is_wrong_type or config.inipath is None or config.inipath.suffix != ".toml":
            raise
        document = tomllib.loads(config.inipath.read_text(encoding="utf-8"))
        table = document["pytest"] if "pytest" in document else document["tool"]["pytest"]
        return table.get("ini_options", table)[dest(name)]


def on_command_line(config: pytest.Config, *names: str) -> tuple[str, ...]:
    """Return `--straybit-NAME=VALUE` for each of `names` that is set on the command line."""
    options = []
    for name in names:
        value = getattr(config.known_args_namespace, dest(name), None)
        if value is not None:
            options.append(f"--straybit-{name}={value}")
    return tuple(options)


def report_folder(config: pytest.Config) -> Path:
    """Return the folder for the run's report.

    The default folder of a check differs from that of a run with a cluster.
    """
    if folder := setting(config, "report"):
        return config.rootpath / folder
    return config.rootpath / OUTPUT_FOLDER / ("check" if is_on(config, "check") else "pytest")
