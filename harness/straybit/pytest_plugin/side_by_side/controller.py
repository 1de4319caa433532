"""The part of a parallel run in xdist's main process, which answers the workers' requests."""

from __future__ import annotations

import threading
from collections.abc import Generator
from contextlib import ExitStack, closing, suppress
from functools import partial
from typing import Any

import execnet
import pytest
from xdist.dsession import Interrupted
from xdist.scheduler import LoadScheduling
from xdist.workermanage import WorkerController

from straybit.backends.containers.guardian import Guardian
from straybit.backends.containers.owner import this_owner
from straybit.pytest_plugin.side_by_side import keys, messages
from straybit.pytest_plugin.side_by_side.cores import Cores
from straybit.pytest_plugin.side_by_side.display import Display
from straybit.pytest_plugin.side_by_side.messages import Line, Reply
from straybit.pytest_plugin.side_by_side.rota import Rota, order_tests
from straybit.targets.compose.copying.footprint import Footprint
from straybit.targets.compose.copying.handover import Handover

CLEANUP_TIMEOUT_S = 120.0
"""How long interrupted workers may take to remove their copies.

After that, each worker's cleanup process (its guardian) goes on removing them.
"""


class Controller:
    """The plugin in pytest-xdist's main process that hands out tests to the workers.

    It also passes on the snapshot of the application from which the workers make their copies.
    `cores` is the measurement of the CPUs that decided the number of workers, or None if the user
    has chosen that number.

    Each worker's messages arrive in a thread of its own. `lock` guards all members.
    """

    def __init__(self, config: pytest.Config, *, cores: Cores | None) -> None:
        self._config = config
        self._cores = cores
        self.lock = threading.Condition()
        self.rota = Rota()
        self.long_tests: list[int] = []
        self._usage_errors: list[str] = []
        self._nodes: dict[str, WorkerController] = {}
        self._started: set[str] = set()
        self._channels: dict[str, execnet.Channel] = {}
        """The channel of each worker that may still have a copy."""
        self._handover: Handover | None = None
        self._cleanup = ExitStack()
        config.add_cleanup(self._cleanup.close)

    # -- hooks -------------------------------------------------------------------------------------

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        """Set up the terminal display of the workers' progress, before xdist starts them."""
        self._session = session
        self._display = None
        if self._config.pluginmanager.has_plugin("terminalreporter"):
            self._display = self._cleanup.enter_context(closing(Display(self._config)))
            self._config.pluginmanager.register(self._display)

    def pytest_configure_node(self, node: WorkerController) -> None:
        """Give a pytest-xdist worker a channel for messages to and from the main process."""
        name, channel = node.gateway.id, node.gateway.newchannel()
        with self.lock:
            self._nodes[name], self._channels[name] = node, channel
        channel.setcallback(
            partial(self._receive, name), endmarker=messages.encode(messages.Finished())
        )
        node.workerinput[keys.CHANNEL] = channel
        node.workerinput[keys.OWNER] = this_owner()
        node.workerinput[keys.IS_LIVE] = bool(self._display and self._display.is_live)

    def pytest_xdist_make_scheduler(self, config: pytest.Config, log: Any) -> SideBySide:  # noqa: ANN401 - xdist's own
        """Replace pytest-xdist's scheduler with straybit's own."""
        return SideBySide(config, log, self)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        """Make `-x` and usage errors end a parallel pytest run as they would a serial one."""
        try:
            result = yield
        except Interrupted:
            if session.shouldfail:
                raise session.Failed(session.shouldfail) from None
            raise
        if self._usage_errors:
            raise pytest.UsageError(*self._usage_errors)
        return result

    def pytest_testnodeready(self, node: WorkerController) -> None:
        """Record that a pytest-xdist worker has started."""
        with self.lock:
            self._started.add(node.gateway.id)

    def pytest_testnodedown(self, node: WorkerController) -> None:
        """Handle the exit of a pytest-xdist worker.

        Forget one that could not start. If one has stopped the run, hand out no further test.
        """
        output = vars(node).get("workeroutput", {})
        with self.lock:
            if node.gateway.id not in self._started:  # it has no copy, and never says `Finished`
                self._channels.pop(node.gateway.id, None)
            if output.get("shouldstop") or output.get("exitstatus") == pytest.ExitCode.INTERRUPTED:
                self.rota.withdraw()

    @pytest.hookimpl(tryfirst=True)  # before xdist kills the workers
    def pytest_sessionfinish(self) -> None:
        """Stop any pytest-xdist worker that still runs, and wait until it has cleaned up."""
        with self.lock, suppress(KeyboardInterrupt):
            self.rota.withdraw()
            for name in list(self._channels):
                self._send(name, messages.Stop())
            self.lock.wait_for(lambda: not self._channels, CLEANUP_TIMEOUT_S)
        self._cleanup.close()

    # -- messages ----------------------------------------------------------------------------------

    def _receive(self, name: str, data: bytes) -> None:
        message = messages.FROM_WORKER.decode(data)
        if isinstance(message, messages.Shown):
            self._show(name, message)
            return
        if isinstance(message, messages.Finished):
            self._show(name, messages.Idle())
        with self.lock:
            if self._session.shouldfail or self._session.shouldstop:
                self.rota.withdraw()
            self._handle(name, message)
            self.advance()

    def _handle(self, name: str, message: messages.FromWorker) -> None:
        match message:
            case messages.Collected(long):
                self.long_tests = long
            case messages.UsageErrors(reasons):
                self._usage_errors = reasons
            case messages.Claim():
                self._send(name, Reply(test=self.rota.claim(name)))
            case messages.TestEnded(stops_run):
                self.rota.end_test(name)
                if stops_run:
                    self.rota.withdraw()
            case messages.AwaitOthers():
                self.rota.wait_for_others(name)
            case messages.FindSeed():
                self._send(name, Reply(handover=self._handover))
            case messages.ShareSeed(handover, footprint):
                self._keep(handover)
                self._send(name, Reply())
                self._make_room(name, footprint)
            case messages.Finished():
                self.rota.leave(name)
                self._channels.pop(name, None)
                self.lock.notify_all()

    def _keep(self, handover: Handover) -> None:
        self._handover = handover
        if handover.removal:
            self._cleanup.enter_context(closing(Guardian())).set_undo("seed", handover.removal)

    def _make_room(self, name: str, footprint: Footprint) -> None:
        wanted = len(self._config.getoption("tx"))
        cores = self._cores
        self.rota.places, reason = footprint.limit(
            wanted, is_automatic=cores is not None, busy_cores=cores.busy if cores else 0.0
        )
        if cores and not reason:
            reason = cores.describe_load()
        if reason and len(self.rota.order) > self.rota.places:
            tests = f"{self.rota.places} tests" if self.rota.places > 1 else "one test"
            self._show(name, Line(f"straybit: Running only {tests} at a time, since {reason}."))

    def advance(self) -> None:
        """Tell each waiting pytest-xdist worker that may now run tests to go ahead.

        Call this only while holding `lock`.
        """
        for name in self.rota.admit():
            with suppress(OSError):  # xdist reports its death
                self._nodes[name].send_runtest_some(self.rota.order)
                self._nodes[name].shutdown()
        if name := self.rota.choose_alone():
            self._send(name, Reply())

    def _send(self, name: str, message: Reply | messages.Stop) -> None:
        with suppress(KeyError, OSError):  # as above
            self._channels[name].send(messages.encode(message))

    def _show(self, name: str, message: messages.Shown) -> None:
        if self._display is not None:
            self._display.show(name, message)


class SideBySide(LoadScheduling):  # type: ignore[misc]  # xdist ships no types
    """A scheduler for pytest-xdist that leaves the assignment of tests to straybit's `Rota`.

    The base class only handles the workers' collection of tests.
    """

    collection: list[str] | None

    def __init__(self, config: pytest.Config, log: Any, controller: Controller) -> None:  # noqa: ANN401 - as above
        super().__init__(config, log)
        self._controller = controller
        self._rota = controller.rota
        self._scheduled: set[WorkerController] = set()

    @property
    def has_pending(self) -> bool:
        """Whether any test has yet to be given to a pytest-xdist worker."""
        return self._rota.has_unclaimed

    @property
    def tests_finished(self) -> bool:
        """Whether all tests were handed out, so that unused pytest-xdist workers may exit."""
        return self.collection_is_completed and not self.has_pending

    def schedule(self) -> None:
        """Queue the pytest-xdist workers that have finished collecting, so that they get tests."""
        with self._controller.lock:
            if self.collection is None:
                if not self._check_nodes_have_same_collection():
                    return
                ids = self.collection = next(iter(self.node2collection.values()))
                self._rota.begin(order_tests(len(ids), self._controller.long_tests))
            for node in self.nodes:
                if node in self.node2collection and node not in self._scheduled:
                    self._scheduled.add(node)
                    self._rota.add(node.gateway.id)
            self._controller.advance()

    def mark_test_complete(
        self, node: WorkerController, item_index: int, duration: float = 0
    ) -> None:
        """Ignore pytest-xdist's notice that a worker has completed a test.

        It cannot be trusted: a worker also sends it for tests that it has left to other workers.
        """

    def mark_test_pending(self, item: str) -> None:
        """Queue a test again after its pytest-xdist worker has crashed, if a plugin asks for it."""
        assert self.collection is not None
        with self._controller.lock:
            self._rota.offer_again(self.collection.index(item))
            self._controller.advance()

    def remove_node(self, node: WorkerController) -> str | None:
        """Forget a pytest-xdist worker that has exited; return the test it was running, if any."""
        del self.node2pending[node]
        with self._controller.lock:
            test = self._rota.remove(node.gateway.id)
            self._controller.advance()
        return None if test is None or self.collection is None else self.collection[test]
