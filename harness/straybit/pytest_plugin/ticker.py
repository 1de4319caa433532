"""The thread that shows what a running test is waiting for."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

from straybit.chaos.trial.trials import Trials
from straybit.pytest_plugin.screen import AnyScreen
from straybit.quoting import gate
from straybit.report.console.status import Status, describe_activity
from straybit.waiting import Wait, current_wait

REFRESH_S = 0.5
"""How often the status is redrawn: seldom, since that competes with the workload."""
PLAIN_INTERVAL_S = 20.0
"""The longest time without a line of progress, if the output is a log and not a terminal."""


class Ticker:
    """A thread that shows what a test is waiting for, until `close`.

    `find_trials` returns the test's trials, once it has a cluster.
    """

    def __init__(
        self, screen: AnyScreen, name: str, find_trials: Callable[[], Trials | None]
    ) -> None:
        self._screen = screen
        self._name = name
        self._find_trials = find_trials
        self._idle = Wait("", None, time.monotonic())
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._run, name="straybit-progress", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop the thread that shows what a test is waiting for."""
        self._closed.set()
        self._thread.join()

    def _run(self) -> None:
        while not self._closed.wait(REFRESH_S):
            if self._screen.is_live:
                self._screen.show_status(self._read_status())
            elif time.monotonic() - self._screen.silent_since >= PLAIN_INTERVAL_S:
                self._screen.write_line(f"{gate.quote(self._name)}: {self._read_status()}")

    def _read_status(self) -> Status:
        wait = current_wait() or self._idle
        trials = self._find_trials()
        activity = describe_activity(trials) if trials else ""
        return Status(activity, wait, waited_s=time.monotonic() - wait.began)
