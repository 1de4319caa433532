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

from straybit.check.observation import CallTrace
from straybit.check.pytest import forkserver
from straybit.check.pytest.child import Order, StepCall, serve, silence
from straybit.check.pytest.forkserver import PytestForkServer
from straybit.check.pytest.network import NETWORK
from straybit.check.pytest.options import SEED
from straybit.check.pytest.steps import INTERRUPT
from straybit.check.tracing.digests import FlippedBytes
from straybit.experiment.runner import Failure, OutOfTimeError
from straybit.state.facts import StateError, StoredFacts

FORK_SERVER: pytest.StashKey[PytestForkServer] = pytest.StashKey()
"""The key under which pytest's own process keeps the fork server."""

CUT_S = 0.25
"""Time that a test gets to fail after its limit, once its connections are closed.

Then it is interrupted.
"""

GRACE_S = 5.0
"""Time that a test gets to end after that. Then its process is killed."""

STEP_S = 600.0
"""Time limit for fixtures, whose normal duration is not known."""

END_S = 30.0
"""Time limit for tearing down the fixtures of modules and of the session."""


class _Process(msgspec.Struct, frozen=True):
    """A test process. `wait` returns when it has ended."""

    connection: Connection
    pid: int
    wait: Callable[[], object]


class TestRunner:
    """Runs `tests` of a collected session in another process; see `runner.Runner`.

    After `deadline` (CLOCK_MONOTONIC seconds), the step that is under way raises OutOfTimeError.

    Usually that process has loaded the tests by itself.
    If it cannot, for example because pytest's own process occupies
    a port, it is a copy of pytest's own process, which shares open connections with it.
    """

    __test__ = False  # the name only looks like a class of tests
    is_impartial = False

    def __init__(self, session: pytest.Session, tests: Iterable[str], deadline: float) -> None:
        self.session = session
        self.tests = frozenset(tests)
        self.deadline = deadline
        self._child: _Process | None = None
        self._can_load = True
        self._has_state = False
        self._watch: StepCall = ("watch", (None, False, False))
        self._seen: CallTrace | None = None

    def prepare(self, subject: str) -> Failure | None:
        """Set up the test's fixtures. In a new process, run the test once before that."""
        (found,) = self._ask(("prepare", (subject,)))
        self._has_state = found is True
        return found if isinstance(found, Failure) else None

    def call(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Run the test function."""
        return cast(
            "Failure | None", self._ask(self._watch, ("call", ()), limit_s=limit_s, cut=cut)[-1]
        )

    def state(self) -> StoredFacts | None:
        """Return what the fixture `straybit_state` finds. Raises StateError if it fails."""
        (found,) = (
            self._ask(("state", ())) if self._has_state and self._child is not None else (None,)
        )
        if isinstance(found, Failure):
            raise StateError(found.what)
        return cast("StoredFacts | None", found)

    def watch(self, damage: FlippedBytes | None, *, believes: bool, follows: bool) -> None:
        """Watch a damaged value from the next `call` on; see `runner.Inside`."""
        self._watch = ("watch", (damage, believes, follows))

    def seen(self) -> CallTrace | None:
        """Return what happened in the process from `watch` to `finish`.

        None if the process has ended.
        """
        return None if self._child is None else self._seen

    def finish(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Tear down the test's own fixtures; those of its module, package and session stay."""
        if self._child is None:
            return None
        failure, seen = self._ask(("finish", ()), ("seen", ()), limit_s=limit_s, cut=cut)
        self._seen = cast("CallTrace | None", seen)
        return cast("Failure | None", failure)

    def renew(self) -> None:
        """Make the child tear down its fixtures and exit. The next test starts a new one."""
        if self._child is None:
            return
        with suppress(OSError, EOFError):
            self._child.connection.send(None)
            if self._child.connection.poll(END_S if time.monotonic() < self.deadline else GRACE_S):
                self._child.connection.recv()  # raises EOFError, as the process has ended
        self._end()

    close = renew

    def _ask(
        self, *steps: StepCall, limit_s: float = STEP_S, cut: Callable[[], None] = lambda: None
    ) -> Sequence[object]:
        """Perform these steps in the test process, and return the answer to each.

        They are sent together, because on a busy machine each switch between processes takes
        as long as a test.
        """
        child = self._child = self._child or self._start()
        left_s = max(0.0, self.deadline - time.monotonic())
        try:
            child.connection.send(steps)
            if not child.connection.poll(min(limit_s, left_s)):
                cut()
                if not child.connection.poll(CUT_S):
                    os.kill(child.pid, INTERRUPT)
            if child.connection.poll(GRACE_S):
                answers: Sequence[object] = child.connection.recv()
                if time.monotonic() > self.deadline:
                    raise OutOfTimeError
                return answers
            why = f"still running after {limit_s:.0f} s"
        except (EOFError, OSError):
            why = "the test process ended"
        self._end()
        if time.monotonic() > self.deadline:
            raise OutOfTimeError
        return [Failure(what=why, notices=True)] * len(steps)

    # -- processes ---------------------------------------------------------------------------------

    def _start(self) -> _Process:
        """Start a process that loads the tests by itself, or else a copy of this one."""
        if self._can_load:
            child = self._child = self._load()
            left_s = max(0.0, self.deadline - time.monotonic())
            with suppress(EOFError, OSError):
                if not child.connection.poll(left_s):
                    self._end()
                    raise OutOfTimeError
                if child.connection.recv():
                    return child
            self._end()
            self._can_load = False
        return self._copy()

    def _load(self) -> _Process:
        config = self.session.config
        server = config.stash[FORK_SERVER]
        items = [item for item in self.session.items if item.nodeid in self.tests]
        paths = dict.fromkeys(str(item.path) for item in items)
        folder = config._tmp_path_factory.mktemp("straybit-check")  # type: ignore[attr-defined]  # pytest has no other way
        connection, pid = server.fork()
        connection.send(
            Order(config.stash[SEED], self.tests, tuple(paths), basetemp=str(folder / "tmp"))
        )
        return _Process(connection, pid, server.wait)

    def _copy(self) -> _Process:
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

    def _end(self) -> None:
        """Kill the child, if it is still running, and all processes that it started."""
        assert self._child is not None
        child, self._child = self._child, None
        for kill in (os.killpg, os.kill):  # it may not have a group yet
            with suppress(ProcessLookupError, PermissionError):
                kill(child.pid, signal.SIGKILL)
        with suppress(OSError):
            child.wait()
        child.connection.close()
