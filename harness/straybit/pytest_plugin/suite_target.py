"""Refuse to run a test on another target than its suite names.

pytest reads one configuration file per run. Started in a project's root, it collects the tests
in `chaos-tests/` but ignores the `pytest.ini` there, so they would pass on the reference cluster.
Taking only the target from that file would still ignore its budgets, paths and other options.
"""

from __future__ import annotations

import os
import shlex
from argparse import ArgumentParser
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
from _pytest.config.findpaths import load_config_dict_from_file  # pytest has no public reader

from straybit.apps.scan.pytest.options import dest, setting
from straybit.inputs.suite_files import DESCRIPTION, SETTINGS, TESTS

_REFERENCE = "reference"
_CONFIG_NAMES = (
    "pytest.toml",
    ".pytest.toml",
    "pytest.ini",
    ".pytest.ini",
    "pyproject.toml",
    "tox.ini",
    "setup.cfg",
)
"""pytest's configuration files, in its order of precedence."""


@dataclass(frozen=True)
class _SuiteConfig:
    """A configuration file of pytest, with the system under test that it names for straybit.

    The target is "" if the file names none.
    """

    path: Path
    target: str


def locate_target(config: pytest.Config, name: str) -> str:
    """Return the path of the file that names the system under test, such as a compose file.

    It is first looked for beside pytest's configuration file.
    """
    if config.inipath is not None and name == config.getini(dest("target")):
        beside = config.inipath.parent / name
        if beside.is_file():
            return os.path.relpath(beside)
    return name


def require_suite_target(config: pytest.Config, test_file: Path) -> None:
    """Fail a test that would run on the wrong system, since pytest ignored its suite's settings.

    That is so if the suite's own configuration file was not read, and names another target.
    """
    if (suite := _find_mismatch(config, test_file)) is None:
        return
    actual = _identify(config, setting(config, "target"), config.inipath)
    expected = _identify(config, suite.target, suite.path)
    path = Path(os.path.relpath(suite.path, config.invocation_params.dir))
    command = shlex.join(["pytest", str(path.parent)])
    pytest.fail(
        f"straybit: pytest did not read {path}, so this test would run on {actual} "
        f"instead of {expected}. Run `{command}`, or pass --straybit-target.",
        pytrace=False,
    )


def is_other_suite(config: pytest.Config, folder: Path) -> bool:
    """Return whether a folder has tests that `straybit init` drafted for another application.

    That is any application but the one that this pytest run is configured to test.
    """
    is_drafted = all((folder / name).is_file() for name in (DESCRIPTION, SETTINGS, TESTS))
    return is_drafted and _find_mismatch(config, folder / TESTS) is not None


def is_target_explicit(config: pytest.Config) -> bool:
    """Return whether the user has chosen the system under test on pytest's command line.

    That includes naming a configuration file that has a target.
    """
    if config.getoption("inifilename") and setting(config, "target"):
        return True
    arguments = shlex.split(os.environ.get("PYTEST_ADDOPTS", ""))
    arguments += map(str, config.invocation_params.args)
    return bool(_target_in(arguments))


def _target_in(arguments: Sequence[str]) -> str:
    """Return the straybit target that some command-line arguments of pytest name, or ""."""
    parser = ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--straybit-target", dest="target", nargs="?")
    parser.add_argument("-o", "--override-ini", action="append", default=[])
    options, _ = parser.parse_known_args(arguments)
    overrides: dict[str, str] = {}
    for override in options.override_ini:
        name, _, value = override.partition("=")
        overrides[name] = value
    return options.target or overrides.get(dest("target"), "")


def _find_mismatch(config: pytest.Config, test_file: Path) -> _SuiteConfig | None:
    """Return a test file's own pytest configuration, if that names another system than this run's.

    Return None if both name the same system to test, or if the user has chosen one explicitly.
    """
    suite = None if is_target_explicit(config) else _find_unread_config(config, test_file)
    if suite is None:
        return None
    actual = _identify(config, setting(config, "target"), config.inipath)
    return None if actual == _identify(config, suite.target, suite.path) else suite


def _find_unread_config(config: pytest.Config, test_file: Path) -> _SuiteConfig | None:
    """Return the pytest configuration above a test file, if this pytest run has not read it.

    Prefer the nearest configuration file that names a system to test. If none does, return the
    nearest of all: its tests are meant for straybit's built-in reference cluster.
    """
    nearest = None
    for suite in _configs_above(test_file):
        if suite.path == config.inipath:
            return None
        if suite.target:
            return suite
        nearest = nearest or suite
    return nearest


def _configs_above(test_file: Path) -> Iterator[_SuiteConfig]:
    """Yield the pytest configuration of each folder above a test file, the nearest first."""
    for folder in test_file.parents:
        for name in _CONFIG_NAMES:
            if suite := _read_config(folder / name):
                yield suite
                break


def _read_config(path: Path) -> _SuiteConfig | None:
    entries = load_config_dict_from_file(path) if path.is_file() else None
    if entries is None:
        return None
    # Since version 9, pytest wraps each value in a record.
    values: dict[str, object] = {
        name: getattr(entry, "value", entry) for name, entry in entries.items()
    }
    addopts = values.get("addopts", "")
    arguments = addopts if isinstance(addopts, list) else shlex.split(str(addopts))
    target = _target_in(arguments) or str(values.get(dest("target"), ""))
    return _SuiteConfig(path, target)


def _identify(config: pytest.Config, target: str, named_in: Path | None) -> str:
    """Return a canonical name for a system under test, to tell whether two suites use the same.

    It does not depend on which configuration file names that target.
    """
    if target in ("", _REFERENCE):
        return "the reference cluster"
    start = config.invocation_params.dir
    folders = [start] if named_in is None else [named_in.parent, start]
    for folder in folders:
        compose_file = folder / target
        if compose_file.is_file():
            return os.path.relpath(compose_file.resolve(), start)
    return target
