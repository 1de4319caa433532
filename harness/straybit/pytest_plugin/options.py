"""The options of the plugin, and the values that they allow.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import random

import pytest

from straybit.apps.scan.pytest.options import CHECK_OPTIONS, dest, setting

FLAGS = (
    ("check", "Repeat passing tests, flipping one bit of their network traffic each time."),
    (
        "forbid-skip",
        (
            "Fail if a test that uses straybit is skipped, "
            "for example because it needs a copy, "
            "or if a blank in the description leaves a service untested."
        ),
    ),
    ("keep-copy", "Keep the copy of the application on which a test has failed, for a look."),
    (
        "no-fix",
        "After a failure, neither write a patch for the compose files nor try it on a copy.",
    ),
)
"""Name and help of each option without a value."""

OPTIONS = (
    (
        "defences",
        "all",
        "Defences of the reference cluster: none, 2008, all, or names separated by commas.",
    ),
    ("backend", "process", "Where the reference cluster runs: process, docker or sim."),
    (
        "target",
        "",
        (
            "System under test instead of the reference cluster: "
            "a compose file, MODULE:ATTR, or a name."
        ),
    ),
    ("seed", "0", "Seed for all random choices; `random` picks one and prints it."),
    (
        "budgets",
        "",
        "Time limits for the phases of a trial, such as detected=2s,recovered=5s; 10ms sets all.",
    ),
    (
        "slow-motion",
        "auto",
        "Factor by which the reference cluster and its budgets slow down; auto follows the load.",
    ),
    (
        "max-writes",
        "100000",
        "Number of writes after which the workload of a trial stops; 0 turns it off.",
    ),
    ("storm", "", "Minimum length of every storm that draws its plans, such as 10m."),
    (
        "update-to",
        "",
        "Images for the next update, such as web=shop:2,db=postgres:18. Missing ones are pulled.",
    ),
    (
        "update-from",
        "",
        "Git revision to update from, such as the base of a pull request. No other tests run.",
    ),
    ("replay-file", "straybit-out/replay.txt", "File for the commands that repeat failed trials."),
    (
        "report",
        "",
        "Folder for the report. Default: straybit-out/pytest, or straybit-out/check for a scan.",
    ),
)
"""Name, default and help of each option. The ini option has underscores in its name."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add straybit's options to pytest, both for the command line and for `pytest.ini`."""
    group = parser.getgroup("straybit", "straybit: flip one bit of one message")
    for name, text in FLAGS:
        group.addoption(f"--straybit-{name}", dest=dest(name), action="store_true", help=text)
        parser.addini(dest(name), text, type="bool", default=False)
    for condition, options in (("", OPTIONS), ("With --straybit-check: ", CHECK_OPTIONS)):
        for name, default, text in options:
            help_text = f"{condition}{text} [{default or '-'}]"
            group.addoption(
                f"--straybit-{name}",
                dest=dest(name),
                default=None,
                metavar="VALUE",
                help=help_text.replace("%", "%%"),  # argparse formats it
            )
            parser.addini(dest(name), text, default=default)


def choose_seed(text: str) -> int:
    """Return the seed that `--straybit-seed` asks for. Raises UsageError."""
    if text == "random":
        return random.SystemRandom().randrange(2**32)
    if not (text.isascii() and text.isdigit()):
        raise pytest.UsageError(f"--straybit-seed {text!r} is neither a number nor random")
    return int(text)


def min_storm_s(config: pytest.Config) -> float:
    """Return the minimum length of a storm in seconds, from `--straybit-storm`, or 0.

    Raises UsageError.
    """
    if not (text := setting(config, "storm")):
        return 0.0
    from straybit.inputs.units import parse_duration  # noqa: PLC0415 - only with this option

    try:
        return parse_duration(text)
    except ValueError as error:
        raise pytest.UsageError(f"--straybit-storm: {error}") from None


def refuse_check_options(config: pytest.Config) -> None:
    """Raise UsageError if an option that needs `--straybit-check` is on the command line.

    `addopts` may contain such options.
    """
    typed = {str(argument).partition("=")[0] for argument in config.invocation_params.args}
    for name, _, _ in CHECK_OPTIONS:
        if f"--straybit-{name}" in typed:
            raise pytest.UsageError(f"--straybit-{name} needs --straybit-check")


def changed_settings(**values: str) -> dict[str, str]:
    """Return those of the given pytest options of straybit that differ from their defaults."""
    defaults = {name: default for name, default, _ in OPTIONS}
    return {name: value for name, value in values.items() if value != defaults[name]}
