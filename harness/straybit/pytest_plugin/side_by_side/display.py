"""Show the progress of all workers on the controller's terminal."""

from __future__ import annotations

import threading
from collections.abc import Generator

import pytest

from straybit.pytest_plugin.screen import Screen
from straybit.pytest_plugin.side_by_side.messages import Line, Shown, Waiting
from straybit.report.console.status import Status


class Display:
    """A plugin that shows the output and the status of each xdist worker on the terminal.

    Any thread may call `show`, which never writes while pytest does.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._screen = Screen(config)
        self._lock = threading.RLock()
        self._statuses: dict[str, Status] = {}
        self._announcers: dict[str, str] = {}
        self._is_closed = False

    @property
    def is_live(self) -> bool:
        """Whether the terminal shows a changing status line for each pytest-xdist worker."""
        return self._screen.is_live

    def show(self, worker: str, message: Shown) -> None:
        """Print a line from a pytest-xdist worker, or update that worker's status line."""
        with self._lock:
            if self._is_closed:
                return
            if isinstance(message, Line):
                self._write_line(worker, message)
            elif isinstance(message, Waiting):
                self._statuses[worker] = Status(
                    message.activity, message.wait, message.waited_s, test=message.test
                )
            else:
                self._statuses.pop(worker, None)
            self._screen.show_status(*(self._statuses[name] for name in sorted(self._statuses)))

    def _write_line(self, worker: str, line: Line) -> None:
        if not line.is_announcement or self._announcers.setdefault(line.text, worker) == worker:
            self._screen.write_line(line.text)

    def close(self) -> None:
        """Erase the workers' status lines from the terminal, and show nothing more."""
        with self._lock:
            self._is_closed = True
            self._screen.close()

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_logreport(self) -> Generator[None, object, object]:
        """Erase the workers' status lines while pytest itself writes to the terminal."""
        with self._lock:
            self._screen.show_status()
            return (yield)

    pytest_runtest_logstart = pytest_runtest_logfinish = pytest_runtest_logreport
