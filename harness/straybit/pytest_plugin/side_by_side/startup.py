"""Decide whether tests run side by side, and register the plugin of this process for that.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from straybit.apps.scan.pytest.options import is_on, setting
from straybit.pytest_plugin.side_by_side.keys import CHANNEL
from straybit.pytest_plugin.suite_target import locate_target

PLUGIN = "straybit-side-by-side"

_NEED_ONE_PROCESS = ("usepdb", "trace", "setupshow", "stepwise", "stepwise_skip", "log_cli_level")
"""pytest's options that would not work with workers."""


def choose_workers(config: pytest.Config) -> None:
    """Choose the number of pytest-xdist workers, if the tests run on copies.

    Call this before xdist reads its options.
    """
    if not (_may_distribute(config) and _names_copy(config)):
        return
    from straybit.pytest_plugin.side_by_side.controller import Controller  # noqa: PLC0415 - only for copies
    from straybit.pytest_plugin.side_by_side.cores import measure_cores  # noqa: PLC0415 - as above

    option = config.option
    cores = None
    if option.numprocesses in (None, "auto", "logical"):
        cores = measure_cores()
        option.numprocesses = cores.workers if cores else 0  # one process reports a missing engine
    if option.numprocesses:
        config.pluginmanager.register(Controller(config, cores=cores), PLUGIN)


def register_worker(config: pytest.Config) -> None:
    """In a pytest-xdist worker, register the plugin that asks the main process for tests to run.

    Do nothing unless straybit itself distributes the tests.
    """
    if CHANNEL in getattr(config, "workerinput", {}):
        from straybit.pytest_plugin.side_by_side.worker import Worker  # noqa: PLC0415 - as above

        config.pluginmanager.register(Worker(config), PLUGIN)


def _may_distribute(config: pytest.Config) -> bool:
    """Return whether pytest's options let straybit distribute the tests over xdist's workers.

    They don't if the user has chosen another scheduler, as with `--dist loadfile`.
    """
    option = config.option
    if hasattr(config, "workerinput") or not hasattr(option, "numprocesses"):
        return False
    if option.dist not in ("no", "load") or option.tx or is_on(config, "check"):
        return False
    if option.numprocesses is not None:
        return option.numprocesses != 0 and not getattr(option, "usepdb", False)
    shows_output = getattr(option, "capture", "no") not in ("fd", "sys")
    return not (shows_output or any(getattr(option, name, None) for name in _NEED_ONE_PROCESS))


def _names_copy(config: pytest.Config) -> bool:
    name = setting(config, "target")
    if not name.lower().endswith((".yaml", ".yml")):
        return False
    from straybit.targets.compose.description.copy_key import asks_for_copy  # noqa: PLC0415 - only for a compose file

    return asks_for_copy(Path(locate_target(config, name)))
