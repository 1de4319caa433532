"""A test process: it starts pytest quietly, and runs the steps that the parent requests."""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from multiprocessing.connection import Connection
from typing import Any

import msgspec
import pytest

from straybit.apps.scan.pytest.options import SEED
from straybit.apps.scan.pytest.steps import TestSteps
from straybit.apps.scan.tracing.insight import trace_new_threads

StepCall = tuple[str, tuple[Any, ...]]
"""A method of `TestSteps`, and its arguments."""


class ChildSetup(msgspec.Struct, frozen=True):
    """The settings that a test process receives at startup.

    `paths` are the files that contain `tests`. `basetemp` is a new folder for `tmp_path`.
    """

    seed: int
    tests: frozenset[str]
    paths: tuple[str, ...]
    basetemp: str


class ChildPlugin:
    """Replaces pytest's loop: reports whether all tests were collected again, and repeats them."""

    interactor: Any
    """The plugin that makes this process a worker of xdist, if it is one."""

    def __init__(self, early_config: pytest.Config, connection: Connection) -> None:
        self.connection = connection
        silence(early_config)
        # If pytest cannot start, this process must not return to the caller of pytest.
        early_config.add_cleanup(lambda: os._exit(1))
        _stop_coverage(early_config)
        trace_new_threads()  # before any module of the project is imported
        self.setup: ChildSetup = connection.recv()

    def configure(self, config: pytest.Config) -> None:
        """Collect only the necessary files, and don't write to the files of the parent process."""
        plugins: Any = config.pluginmanager.get_plugins()
        config.stash[SEED] = self.setup.seed
        config.args = list(self.setup.paths)
        config.option.basetemp = self.setup.basetemp
        config.option.log_file = os.devnull
        interactors = (plugin for plugin in plugins if type(plugin).__name__ == "WorkerInteractor")
        self.interactor = next(interactors, None)
        if self.interactor is not None:
            # xdist's controller expects no events from this process.
            self.interactor.sendevent = lambda *_, **__: None

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        """Repeat tests until pytest's own process stops this one.

        Plugins that write reports are never called.
        """
        if self.interactor is not None:
            session.config.pluginmanager.unregister(self.interactor)
        try:
            collected = {item.nodeid for item in session.items}
            self.connection.send(self.setup.tests <= collected)
            serve(session, self.connection)
            _finish(session)
        finally:
            os._exit(0)


def _stop_coverage(early_config: pytest.Config) -> None:
    """Keep pytest-cov and coverage from erasing what the parent process has measured."""
    early_config.known_args_namespace.cov_source = []
    if "coverage" in sys.modules:
        measurement = sys.modules["coverage"].Coverage.current()
        if measurement is not None:
            measurement.stop()


def serve(session: pytest.Session, connection: Connection) -> None:
    """Run the requested steps until None arrives or the connection ends, then tear down."""
    for node in session.items:
        item: Any = node
        item._traceback_filter = _last_entry
    trace_new_threads()  # a fork of pytest's own process has no ChildPlugin
    steps = TestSteps(session)
    warmed_up = set()
    with suppress(EOFError):
        while (calls := connection.recv()) is not None:
            answers = []
            for step, arguments in calls:
                if step == "prepare" and arguments[0] not in warmed_up:
                    warmed_up.add(arguments[0])
                    _warm_up(session, steps.items[arguments[0]])
                answers.append(getattr(steps, step)(*arguments))
            connection.send(answers)
    steps.close()


def _warm_up(session: pytest.Session, item: pytest.Item) -> None:
    """Run a test once in pytest's usual way. This fills caches, and some plugins expect it."""
    # Tear down what other tests had set up for their modules.
    session._setupstate.teardown_exact(item)
    item.ihook.pytest_runtest_protocol(item=item, nextitem=item.parent)


def _last_entry(excinfo: pytest.ExceptionInfo[BaseException]) -> Any:  # noqa: ANN401 - pytest doesn't export its type
    """Reduce a traceback to its last entry, since nobody reads the report.

    pytest's own filter takes longer than most tests.
    """
    return excinfo.traceback[-1:]


def silence(config: pytest.Config) -> None:
    """Discard output, and disable tracebacks: both take longer than most tests."""
    config.option.tbstyle = "no"
    capture: Any = config.pluginmanager.getplugin("capturemanager")
    if capture is not None:
        capture.stop_global_capturing()
        capture._method = "no"
        capture.start_global_capturing()
    devnull = os.open(os.devnull, os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(devnull, descriptor)
    sys.stdout = open(os.devnull, "w")  # noqa: SIM115, PTH123 - for as long as the process lives
    sys.stderr = sys.stdout


def _finish(session: pytest.Session) -> None:
    """Run the cleanup hooks of the project's own plugins.

    Installed and built-in plugins are skipped, because they would write their reports again.
    """
    manager = session.config.pluginmanager
    installed = {plugin for plugin, _ in manager.list_plugin_distinfo()}
    builtin = {plugin for plugin in manager.get_plugins() if _is_builtin(plugin)}
    skipped = [*installed, *builtin]
    with suppress(Exception):  # anything that a conftest.py raises
        manager.subset_hook_caller("pytest_sessionfinish", skipped)(session=session, exitstatus=0)
    with suppress(Exception):
        manager.subset_hook_caller("pytest_unconfigure", skipped)(config=session.config)


def _is_builtin(plugin: object) -> bool:
    module_name: str = getattr(plugin, "__name__", type(plugin).__module__)
    return module_name.startswith("_pytest")
