"""Run tests repeatedly in a process of their own, one step at a time."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from multiprocessing.connection import Connection
from typing import cast

import msgspec
import pytest

from straybit.apps.scan.observation import CallTrace
from straybit.apps.scan.pytest import forkserver
from straybit.apps.scan.pytest.child import ChildSetup, StepCall, serve, silence
from straybit.apps.scan.pytest.forkserver import PytestForkServer
from straybit.apps.scan.pytest.network import NETWORK
from straybit.apps.scan.pytest.options import SEED
from straybit.apps.scan.pytest.steps import INTERRUPT
from straybit.apps.scan.tracing.digests import WatchedDamage
from straybit.engine.experiment.runner import Failure, OutOfTimeError
from straybit.engine.state.facts import StateError, StoredFacts

FORK_SERVER: pytest.StashKey[PytestForkServer] = pytest.StashKey()
"""The key under which pytest's own process keeps the fork server."""

INTERRUPT_AFTER_S = 0.25
"""Grace period between closing a hung test's connections and interrupting it."""

KILL_AFTER_S = 5.0
"""Grace period between interrupting a test and killing its process."""

FIXTURE_TIMEOUT_S = 600.0
"""Time limit for fixtures, whose normal duration is not known."""

TEARDOWN_TIMEOUT_S = 30.0
"""Time limit for tearing down the fixtures of modules and of the session."""


class _Process(msgspec.Struct, frozen=True):
    """A test process. `wait` returns when it has exited."""

    connection: Connection
    pid: int
    wait: Callable[[], object]


class TestRunner:
    """Runs `tests` of a collected session in another process; see `runner.Runner`.

    After `deadline` (CLOCK_MONOTONIC seconds), the current step raises OutOfTimeError.

    Usually the other process loads the tests by itself. That may fail, for example because
    pytest's own process occupies a port. In that case, pytest's process is forked instead.
    The child inherits its open connections.
    """

    __test__ = False  # stop pytest from collecting this class
    is_impartial = False  # tests know the expected values; see `Runner.is_impartial`

    def __init__(self, session: pytest.Session, tests: Iterable[str], deadline: float) -> None:
        self.session = session
        self.tests = frozenset(tests)
        self.deadline = deadline
        self._child: _Process | None = None
        self._can_load = True
        self._has_state = False
        self._watch_call: StepCall
        self.watch(None, ignores_flip=False, traces_calls=False)
        self._trace: CallTrace | None = None

    def prepare(self, subject: str) -> Failure | None:
        """Set up the fixtures of the test with node id `subject`. Return a Failure if that fails.

        In a new process, first run the test once to warm up caches.
        """
        # The answer is a Failure, or a bool that says whether the test has state to read.
        (answer,) = self._request(("prepare", (subject,)))
        self._has_state = answer is True
        return answer if isinstance(answer, Failure) else None

    def call(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Run the test function, and return None if it passes.

        After `limit_s` seconds, call `cut` to close the test's connections.
        """
        _, failure = self._request(self._watch_call, ("call", ()), limit_s=limit_s, cut=cut)
        return cast("Failure | None", failure)

    def state(self) -> StoredFacts | None:
        """Return the data read by the fixture `straybit_state`. Raises StateError on failure."""
        if not self._has_state or self._child is None:
            return None
        (answer,) = self._request(("state", ()))
        if isinstance(answer, Failure):
            raise StateError(answer.what)
        return cast("StoredFacts | None", answer)

    def watch(self, damage: WatchedDamage, *, ignores_flip: bool, traces_calls: bool) -> None:
        """Watch a damaged value from the next `call` on; see `ProcessTracer.watch`."""
        self._watch_call = ("watch", (damage, ignores_flip, traces_calls))

    def seen(self) -> CallTrace | None:
        """Return the call trace from `watch` to `finish`, or None if the process has exited."""
        return None if self._child is None else self._trace

    def finish(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Tear down the test's own fixtures; those of its module, package and session stay."""
        if self._child is None:
            return None
        failure, trace = self._request(("finish", ()), ("seen", ()), limit_s=limit_s, cut=cut)
        self._trace = cast("CallTrace | None", trace)
        return cast("Failure | None", failure)

    def renew(self) -> None:
        """Make the child tear down its fixtures and exit. The next test starts a new child."""
        if self._child is None:
            return
        timeout_s = TEARDOWN_TIMEOUT_S if self._time_left_s() else KILL_AFTER_S
        with suppress(OSError, EOFError):
            self._child.connection.send(None)
            if self._child.connection.poll(timeout_s):
                self._child.connection.recv()  # raises EOFError, since the process has exited
        self._kill_child()

    close = renew

    def _request(
        self,
        *steps: StepCall,
        limit_s: float = FIXTURE_TIMEOUT_S,
        cut: Callable[[], None] = lambda: None,
    ) -> Sequence[object]:
        """Run these steps in the test process, and return the answer to each.

        The steps are sent as one batch, because on a busy machine a round trip can take as long as
        the test itself.
        """
        if self._child is None:
            self._child = self._start()
        child = self._child
        try:
            child.connection.send(steps)
            if not child.connection.poll(min(limit_s, self._time_left_s())):
                cut()
                if not child.connection.poll(INTERRUPT_AFTER_S):
                    os.kill(child.pid, INTERRUPT)
            if child.connection.poll(KILL_AFTER_S):
                answers: Sequence[object] = child.connection.recv()
                self._check_deadline()
                return answers
            reason = f"still running after {limit_s:.0f} s"
        except (EOFError, OSError):
            reason = "the test process exited"
        self._kill_child()
        self._check_deadline()
        failure = Failure(what=reason, notices=True)
        return [failure] * len(steps)

    def _time_left_s(self) -> float:
        return max(0.0, self.deadline - time.monotonic())

    def _check_deadline(self) -> None:
        if time.monotonic() > self.deadline:
            raise OutOfTimeError

    # -- processes ---------------------------------------------------------------------------------

    def _start(self) -> _Process:
        """Start a process that loads the tests by itself. Fall back to forking this process."""
        if self._can_load:
            child = self._start_fresh()
            self._child = child  # `_kill_child` needs the attribute
            with suppress(EOFError, OSError):
                if not child.connection.poll(self._time_left_s()):
                    self._kill_child()
                    raise OutOfTimeError
                has_all_tests = child.connection.recv()
                if has_all_tests:
                    return child
            self._kill_child()
            self._can_load = False
        return self._fork_self()

    def _start_fresh(self) -> _Process:
        config = self.session.config
        server = config.stash[FORK_SERVER]
        items = [item for item in self.session.items if item.nodeid in self.tests]
        paths = dict.fromkeys(str(item.path) for item in items)
        folder = config._tmp_path_factory.mktemp("straybit-check")  # type: ignore[attr-defined]  # pytest has no other way
        connection, pid = server.fork()
        connection.send(
            ChildSetup(config.stash[SEED], self.tests, tuple(paths), basetemp=str(folder / "tmp"))
        )
        return _Process(connection, pid, server.wait)

    def _fork_self(self) -> _Process:
        ours, theirs = forkserver.pipe()
        pid = forkserver.fork()
        if pid:
            theirs.close()
            return _Process(ours, pid, lambda: os.waitpid(pid, 0))
        try:
            os.setsid()
            ours.close()
            config = self.session.config
            silence(config)
            config.stash[NETWORK].enter_child()
            config.pluginmanager.unregister(name="straybit-check")
            serve(self.session, theirs)
        finally:
            os._exit(0)

    def _kill_child(self) -> None:
        """Kill the child, if it is still running, and all processes that it started."""
        assert self._child is not None
        child = self._child
        self._child = None
        for kill in (os.killpg, os.kill):  # the child may not have called setsid() yet
            with suppress(ProcessLookupError, PermissionError):
                kill(child.pid, signal.SIGKILL)
        with suppress(OSError):
            child.wait()
        child.connection.close()
