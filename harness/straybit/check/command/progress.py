"""Show what the check of a command is doing: in one changing line, or in the lines of a log."""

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
"""A log gets its first line of progress after this time."""

MAX_PAUSE_S = 10.0
PAUSE_SHARE = 0.1
"""Later pauses are this share of the time so far, so that a long check does not flood its log."""

REDRAW_S = 0.2


class CheckProgress:
    """Writes to standard error. `activity` says what the check is doing, and may be changed."""

    def __init__(self) -> None:
        self.activity = "Starting"
        self._console = Console(stderr=True)
        self._began = time.monotonic()

    def say(self, text: str) -> None:
        """Print a remark that stays on the screen."""
        if self._console.is_terminal:
            self._console.print(Text(quote(text)), soft_wrap=True)
        else:
            click.echo(quote(text), err=True)

    @contextmanager
    def shown(self) -> Iterator[None]:
        """Show the activity and the time so far during the block."""
        has_ended = threading.Event()
        show = self._show_in_terminal if self._console.is_terminal else self._show_in_log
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
        pause_s = MIN_PAUSE_S
        while not has_ended.wait(pause_s):
            self.say(self._line())
            pause_s = min(max(PAUSE_SHARE * self._elapsed_s(), MIN_PAUSE_S), MAX_PAUSE_S)

    def _line(self) -> str:
        return f"{self.activity} ({self._elapsed_s():.0f} s)"

    def _elapsed_s(self) -> float:
        return time.monotonic() - self._began
