"""A test process: it starts pytest quietly,
and then performs the steps that pytest's own process requests.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from multiprocessing.connection import Connection
from typing import Any

import msgspec
import pytest

from straybit.check.pytest.options import SEED
from straybit.check.pytest.steps import TestSteps

StepCall = tuple[str, tuple[Any, ...]]
"""A method of `TestSteps`, and its arguments."""


class Order(msgspec.Struct, frozen=True):
    """What a test process needs to know when it starts.

    `paths` are the files that contain `tests`. `basetemp` is a new folder for `tmp_path`.
    """

    seed: int
    tests: frozenset[str]
    paths: tuple[str, ...]
    basetemp: str


class ChildPlugin:
    """Replaces pytest's own loop:
    reports whether all tests were collected again, and repeats them.
    """

    interactor: Any
    """The plugin that makes this process a worker of xdist, if it is one."""

    def __init__(self, early_config: pytest.Config, connection: Connection) -> None:
        self.connection = connection
        silence(early_config)
        early_config.add_cleanup(
            lambda: os._exit(1)
        )  # if pytest cannot start, don't return to its caller
        # pytest-cov would erase what it has measured
        early_config.known_args_namespace.cov_source = []
        if (
            "coverage" in sys.modules
            and (measuring := sys.modules["coverage"].Coverage.current()) is not None
        ):
            measuring.stop()
        self.order: Order = connection.recv()

    def configure(self, config: pytest.Config) -> None:
        """Collect only the necessary files,
        and leave those alone that pytest's own process writes.
        """
        plugins: Any = config.pluginmanager.get_plugins()
        config.stash[SEED] = self.order.seed
        config.args = list(self.order.paths)
        config.option.basetemp = self.order.basetemp
        config.option.log_file = os.devnull
        self.interactor = next(
            (one for one in plugins if type(one).__name__ == "WorkerInteractor"), None
        )
        if self.interactor is not None:
            self.interactor.sendevent = lambda *_, **__: (
                None
            )  # xdist's controller expects no events from here

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        """Repeat tests until pytest's own process stops this one.

        Plugins that write reports are never called.
        """
        if self.interactor is not None:
            session.config.pluginmanager.unregister(self.interactor)
        try:
            self.connection.send(self.order.tests <= {item.nodeid for item in session.items})
            serve(session, self.connection)
            _finish(session)
        finally:
            os._exit(0)


def serve(session: pytest.Session, connection: Connection) -> None:
    """Perform the steps that are requested, until None or the end of the connection.

    Then tear down all fixtures.
    A test first runs in pytest's usual way: this fills caches, and some plugins expect it.
    """
    for node in session.items:
        item: Any = node
        item._traceback_filter = _last_entry
    tests = TestSteps(session)
    known = set()
    with suppress(EOFError):
        while (asked := connection.recv()) is not None:
            answers = []
            for step, arguments in asked:
                if step == "prepare" and arguments[0] not in known:
                    known.add(arguments[0])
                    item = tests.items[arguments[0]]
                    session._setupstate.teardown_exact(
                        item
                    )  # what other tests had set up for their modules
                    item.ihook.pytest_runtest_protocol(item=item, nextitem=item.parent)
                answers.append(getattr(tests, step)(*arguments))
            connection.send(answers)
    tests.close()


def _last_entry(excinfo: pytest.ExceptionInfo[BaseException]) -> Any:  # noqa: ANN401 - pytest doesn't export its type
    """Return what pytest renders for a report that nobody reads.

    Choosing among all entries takes longer than tests.
    """
    return excinfo.traceback[-1:]


def silence(config: pytest.Config) -> None:
    """Discard output, and render no tracebacks: both take longer than most tests."""
    config.option.tbstyle = "no"
    capture: Any = config.pluginmanager.getplugin("capturemanager")
    if capture is not None:
        capture.stop_global_capturing()
        capture._method = "no"
        capture.start_global_capturing()
    nowhere = os.open(os.devnull, os.O_RDWR)
    for number in (0, 1, 2):
        os.dup2(nowhere, number)
    sys.stdout = sys.stderr = open(os.devnull, "w")  # noqa: SIM115, PTH123 - for as long as the process lives


def _finish(session: pytest.Session) -> None:
    """Let the project's own plugins clean up.

    Installed ones would write their reports a second time.
    """
    manager = session.config.pluginmanager
    installed = {plugin for plugin, _ in manager.list_plugin_distinfo()}
    others = [
        plugin
        for plugin in manager.get_plugins()
        if plugin in installed
        or getattr(plugin, "__name__", type(plugin).__module__).startswith("_pytest")
    ]
    with suppress(Exception):  # anything that a conftest.py raises
        manager.subset_hook_caller("pytest_sessionfinish", others)(session=session, exitstatus=0)
    with suppress(Exception):
        manager.subset_hook_caller("pytest_unconfigure", others)(config=session.config)
