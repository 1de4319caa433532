"""The command that repeats one test, from the folder in which pytest was started.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Mapping
from itertools import zip_longest
from pathlib import Path

import pytest

from straybit.apps.scan.pytest.options import SEED, setting
from straybit.pytest_plugin.suite_target import is_target_explicit

RUNNER = "STRAYBIT_TEST_COMMAND"
"""The variable in which `straybit test` tells all processes of its run how it was started."""

_KEPT_OPTIONS = (
    "-c",
    "--config-file",
    "-o",
    "--override-ini",
    "--rootdir",
    "--confcutdir",
    "--import-mode",
    "-p",
    "--count",  # of pytest-repeat, which is part of a test's id
)
"""The options that decide how a test is found and configured. Each takes a value."""


def repeat_command(
    config: pytest.Config,
    nodeid: str,
    *,
    path: Path | None = None,
    settings: Mapping[str, str] | None = None,
) -> str:
    """Return the pytest command that repeats one test.

    `path` is the test's file, and `settings` has the options that its fixtures chose.
    """
    names = ("target", "defences", "backend", "seed", "budgets")
    values = {name: setting(config, name) for name in names}
    values["seed"] = str(config.stash[SEED])
    values |= settings or {}
    if values["target"] not in ("", "reference"):
        for name, default in (("defences", "all"), ("backend", "process")):
            if values[name] == default:  # it would suggest that the option applies
                del values[name]
    if not settings and not is_target_explicit(config):
        del values["target"]  # the test never got it, and its own suite may name another
    options = [f"--straybit-{name}={value}" for name, value in values.items() if value]
    test = locate_test(config, nodeid, path)
    runner = shlex.split(os.environ.get(RUNNER, "pytest"))
    return shlex.join([*runner, test, *list_kept_arguments(config), *options])


def locate_test(config: pytest.Config, nodeid: str, path: Path | None = None) -> str:
    """Return the argument of pytest that selects a test in the file `path`."""
    # A node id begins at the folder of the configuration file, not where pytest was started.
    file, separator, name = nodeid.partition("::")
    file = os.path.relpath(path or config.rootpath / file, config.invocation_params.dir)
    if name.rfind("@") > name.rfind("]"):  # xdist has appended the test's group
        name = name.rpartition("@")[0]
    return f"{file}{separator}{name}"


def list_kept_arguments(config: pytest.Config) -> Iterator[str]:
    """Yield this run's pytest arguments that are needed to repeat a test in the same way."""
    takes_value = dict.fromkeys(_KEPT_OPTIONS, True) | {"--straybit-forbid-skip": False}
    takes_value |= _project_options(config)
    arguments = [str(argument) for argument in config.invocation_params.args]
    for argument, following in zip_longest(arguments, arguments[1:], fillvalue=""):
        name = argument.partition("=")[0] if argument.startswith("--") else argument[:2]
        if name not in takes_value or (name == "-p" and following.startswith("no:")):
            continue
        yield argument
        if argument == name and takes_value[name] and following and following[0] != "-":
            yield following


def _project_options(config: pytest.Config) -> dict[str, bool]:
    """Return the options that a conftest.py has added, and whether each takes a value."""
    ungrouped = getattr(config._parser, "_anonymous", None)  # pytest has no public list
    options: dict[str, bool] = {}
    for option in getattr(ungrouped, "options", ()):
        is_flag = isinstance(config.getoption(option.dest, None), bool)
        options |= dict.fromkeys(option.names(), not is_flag)
    return options
