"""Show what a long run is doing: in one changing line, or in the lines of a log."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

import click
from rich.console import Console
from rich.text import Text

from straybit.quoting.gate import quote

MIN_PAUSE_S = 2.0
"""At first, a log gets a line of progress if it has been silent for this long."""

MAX_PAUSE_S = 10.0
PAUSE_SHARE = 0.1
"""Later pauses are this share of the time so far, so that a long run does not flood its log."""

REDRAW_S = 0.2


class RunProgress:
    """Writes to standard error. `activity` says what the run is doing, and may be changed."""

    def __init__(self) -> None:
        self.activity = "Starting"
        self._console = Console(stderr=True)
        self.is_in_terminal = self._console.is_terminal
        self._began = time.monotonic()
        self._said_at = self._began

    def show(self, activity: str) -> None:
        """Set the activity."""
        self.activity = activity

    def say(self, text: str) -> None:
        """Print a remark that stays on the screen."""
        self._said_at = time.monotonic()
        if self.is_in_terminal:
            self._console.print(Text(quote(text)), soft_wrap=True)
        else:
            click.echo(quote(text), err=True)

    @contextmanager
    def shown(self) -> Iterator[None]:
        """Show the activity and the time so far during the block."""
        has_ended = threading.Event()
        show = self._show_in_terminal if self.is_in_terminal else self._show_in_log
        thread = threading.Thread(target=show, args=(has_ended,), daemon=True)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()

    def _show_in_terminal(self, has_ended: threading.Event) -> None:
        with self._console.status("") as status:
            while not has_ended.wait(REDRAW_S):
                status.update(Text(quote(self._line())))

    def _show_in_log(self, has_ended: threading.Event) -> None:
        while not has_ended.wait(max(0.0, self._until_next_line_s())):
            if self._until_next_line_s() <= 0:
                self.say(self._line())

    def _until_next_line_s(self) -> float:
        pause_s = min(max(PAUSE_SHARE * (self._said_at - self._began), MIN_PAUSE_S), MAX_PAUSE_S)
        return self._said_at + pause_s - time.monotonic()

    def _line(self) -> str:
        return f"{self.activity} ({self._elapsed_s():.0f} s)"

    def _elapsed_s(self) -> float:
        return time.monotonic() - self._began
