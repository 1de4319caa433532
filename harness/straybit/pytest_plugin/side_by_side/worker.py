"""A worker's side: it runs the tests that the controller gives it."""

from __future__ import annotations

import gc
import signal
import threading
import time
from collections.abc import Generator
from contextlib import ExitStack, suppress
from queue import SimpleQueue

import pytest

from straybit.backends.signals import is_stopping, raise_on_termination
from straybit.chaos.storm.value import Storm
from straybit.pytest_plugin.fault_names import uses_fault
from straybit.pytest_plugin.progress import PROGRESS
from straybit.pytest_plugin.side_by_side import keys, messages
from straybit.pytest_plugin.side_by_side.messages import Reply
from straybit.report.console.status import Status
from straybit.targets.compose.copying.footprint import Footprint
from straybit.targets.compose.copying.handover import Handover
from straybit.waiting import waiting_for

WORKER: pytest.StashKey[Worker] = pytest.StashKey()


class Worker:
    """The plugin in a pytest-xdist worker that runs the tests which the main process assigns.

    It is also the `SeedKeeper` of its process.
    """

    def __init__(self, config: pytest.Config) -> None:
        given = config.workerinput  # type: ignore[attr-defined]
        self._channel = given[keys.CHANNEL]
        self.owner: str = given[keys.OWNER]
        self.has_company: bool = given["workercount"] > 1
        """Whether other tests may run beside those of this worker."""
        self._replies: SimpleQueue[Reply] = SimpleQueue()
        self._has_claimed = False
        self._claimed: pytest.Item | None = None
        self._is_running = False
        self._is_finishing = False
        self._signals = ExitStack()
        config.add_cleanup(self._signals.close)
        config.stash[WORKER] = self
        config.stash[PROGRESS].open_screen = lambda test: _RemoteScreen(
            self, test, is_live=given[keys.IS_LIVE]
        )

    def send(self, message: messages.FromWorker) -> None:
        """Send a message that needs no reply from this worker to pytest-xdist's main process."""
        with suppress(OSError):  # the controller is gone, which stops this process
            self._channel.send(messages.encode(message))

    def _ask(self, message: messages.FromWorker) -> Reply:
        self.send(message)
        return self._replies.get()

    def _receive(self, data: bytes) -> None:
        message = messages.FROM_CONTROLLER.decode(data)
        if isinstance(message, Reply):
            self._replies.put(message)
        elif not (self._is_finishing or is_stopping()):  # Ctrl-C reaches the workers, too
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGTERM)

    # -- what a test may ask for -------------------------------------------------------------------

    def await_others(self) -> None:
        """Wait until no test runs in any other pytest-xdist worker.

        No other test then begins before this worker's has ended.
        """
        with waiting_for("the other tests to end"):
            self._ask(messages.AwaitOthers())

    def find_seed(self) -> Handover | None:
        """Ask xdist's main process for a snapshot of the application to make copies from.

        Return None if no worker has shared one yet.
        """
        return self._ask(messages.FindSeed()).handover

    def keep_seed(self, handover: Handover, footprint: Footprint) -> None:
        """Share the snapshot from which copies are made with pytest-xdist's main process.

        Return once that process has taken over the duty to delete it.
        """
        self._ask(messages.ShareSeed(handover, footprint))

    # -- hooks -------------------------------------------------------------------------------------

    def pytest_sessionstart(self) -> None:
        """Make this worker stop cleanly when pytest-xdist's main process says so, or dies."""
        self._signals.enter_context(raise_on_termination())
        self._channel.setcallback(self._receive, endmarker=messages.encode(messages.Stop()))

    @pytest.hookimpl(wrapper=True)
    def pytest_collection(self) -> Generator[None, object, object]:
        """Send a usage error from this worker to the main process, since xdist drops it."""
        try:
            return (yield)
        except pytest.UsageError as error:
            self.send(messages.UsageErrors([_encodable(str(reason)) for reason in error.args]))
            raise

    @pytest.hookimpl(tryfirst=True)  # before xdist tells the controller
    def pytest_collection_finish(self, session: pytest.Session) -> None:
        """Tell xdist's main process which tests have a storm, and should therefore begin early."""
        self.has_company &= len(session.items) > 1
        storms = [number for number, item in enumerate(session.items) if uses_fault(item, Storm)]
        self.send(messages.Collected(storms))

    def _next_test(self, session: pytest.Session) -> pytest.Item | None:
        if session.shouldfail or session.shouldstop or is_stopping():
            return None
        if not self._has_claimed:
            number = self._ask(messages.Claim()).test
            self._claimed = None if number is None else session.items[number]
            self._has_claimed = True
        return self._claimed

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> bool | None:
        """Skip a test in this pytest-xdist worker unless the main process has assigned it here."""
        if item is not self._next_test(item.session):
            return True
        self._has_claimed = False
        self._is_running = True
        return None

    @pytest.hookimpl(wrapper=True, specname="pytest_runtest_protocol")
    def pytest_end_test(self, item: pytest.Item) -> Generator[None, object, object]:
        """Tell pytest-xdist's main process when a test that this worker has run has ended."""
        self._is_running = False
        result = yield
        if self._is_running:
            stops_run = bool(item.session.shouldfail or item.session.shouldstop)
            self.send(messages.TestEnded(stops_run))
        return result

    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_runtest_teardown(
        self, item: pytest.Item, nextitem: object
    ) -> Generator[None, object, object]:
        """After a test, tear down the fixtures that this xdist worker's next test does not use.

        pytest cannot do that itself, since straybit may assign another test than pytest expects.
        """
        try:
            return (yield)
        finally:
            if nextitem is not item.parent:  # or else another attempt follows
                item.session._setupstate.teardown_exact(self._next_test(item.session))

    @pytest.hookimpl(wrapper=True, trylast=True)  # before xdist tells the controller
    def pytest_sessionfinish(self) -> Generator[None, object, object]:
        """Tell pytest-xdist's main process when this worker has removed all its copies."""
        self._is_finishing = True
        try:
            return (yield)
        finally:
            self.send(messages.Finished())
            # pytest and Python would scan all that is left several times before the exit.
            gc.collect()
            gc.freeze()


class _RemoteScreen:
    """An xdist worker's stand-in for the terminal, which sends all output to the main process.

    This implements `AnyScreen`.
    """

    def __init__(self, worker: Worker, test: str, *, is_live: bool) -> None:
        self._worker = worker
        self._test = test
        self.is_live = is_live
        self.silent_since = time.monotonic()

    def write_line(self, line: str, *, is_announcement: bool = False) -> None:
        self._worker.send(messages.Line(_encodable(line), is_announcement))
        self.silent_since = time.monotonic()

    def show_status(self, status: Status, /) -> None:
        self._worker.send(
            messages.Waiting(self._test, status.activity, status.wait, status.waited_s)
        )

    def close(self) -> None:
        if self.is_live and self._test:
            self._worker.send(messages.Idle())


def _encodable(text: str) -> str:
    return text.encode(errors="replace").decode()
