"""Write to the terminal from any thread, although pytest captures output."""

from __future__ import annotations

import os
import sys
import threading
import time
from contextlib import ExitStack, nullcontext, suppress
from typing import Protocol, TextIO

import pytest
from rich.console import Console, RenderableType

from straybit.report.console.status import Status

_ERASE_BELOW = "\x1b[J"
_DOWN, _UP = "\x1bD", "\x1bM"
"""The VT100 codes that move the cursor down and up. Going down scrolls at the last line."""
_SAVE_CURSOR, _GO_BACK = "\x1b7", "\x1b8"


class AnyScreen(Protocol):
    """An interface for printing lines and a changing status line on pytest's terminal.

    That terminal may belong to another process. `silent_since` is the time of the last line.
    """

    is_live: bool
    silent_since: float

    def write_line(self, line: str, *, is_announcement: bool = False) -> None:
        """Print a permanent line on the terminal, as opposed to the changing status line.

        `is_announcement` marks a notice of what straybit is about to do, which several of
        pytest-xdist's workers may print alike.
        """

    def show_status(self, status: Status, /) -> None:
        """Replace the terminal's status line, which shows what a test is waiting for."""

    def close(self) -> None:
        """Erase the status line from the terminal."""


class Screen:
    """Prints lines on pytest's terminal, and if `is_live`, a status below pytest's own output.

    The cursor always returns to where pytest left it, which rich's own `Live` cannot do.
    Errors are ignored, because a closed pipe must not end a test.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._terminal = config.pluginmanager.get_plugin("terminalreporter")
        self._writer = config.get_terminal_writer()
        self._is_worker = hasattr(config, "workerinput")  # xdist discards a worker's stdout
        self._cleanup = ExitStack()
        self._lock = threading.RLock()
        self._has_status = False
        capture = config.pluginmanager.get_plugin("capturemanager")
        with capture.global_and_fixture_disabled() if capture else nullcontext():
            with suppress(OSError):
                self._writer.flush()
            self._stream = self._copy(sys.stderr if self._is_worker else sys.stdout)
        self.is_live = self._stream.isatty() and not self._is_worker and _allows_status(config)
        self.silent_since = time.monotonic()

    def _copy(self, stream: TextIO) -> TextIO:
        """Duplicate an output stream, so that writes to it bypass pytest's output capture."""
        try:
            descriptor = os.dup(stream.fileno())
        except (OSError, AttributeError):  # it is no file
            return stream
        copy = os.fdopen(descriptor, "w", encoding=stream.encoding, errors="replace")
        return self._cleanup.enter_context(copy)

    def write_line(self, line: str, *, is_announcement: bool = False) -> None:
        """Print a line that stays on the terminal, below any that pytest has not finished."""
        with self._lock:
            self._erase_status()
            if self._terminal and not self._is_worker and self._writer.width_of_current_line:
                self._write("\n")
                # pytest's own way to end its line would write to the captured stream.
                self._writer._current_line = ""
                self._terminal.currentfspath = None
            self._write(f"{line}\n")
            self.silent_since = time.monotonic()

    def show_status(self, *statuses: RenderableType) -> None:
        """Redraw the terminal's status area, with the first line of each of the `statuses`."""
        with self._lock, suppress(OSError):
            if not statuses:
                self._erase_status()
                return
            columns, rows = os.get_terminal_size(self._stream.fileno())
            console = Console(
                file=self._stream,
                width=(columns or self._writer.fullwidth) - 1,
                no_color=not self._writer.hasmarkup,
            )
            lines = []
            for status in statuses[: max(1, rows - 1)]:
                with console.capture() as rendered:
                    console.print(status)
                lines.append("\r\n" + rendered.get().partition("\n")[0])
            self._has_status = True
            make_room = _DOWN * len(lines) + _UP * len(lines)
            self._write(f"{make_room}{_SAVE_CURSOR}{''.join(lines)}{_ERASE_BELOW}{_GO_BACK}")

    def close(self) -> None:
        """Erase the status lines from the terminal, and release its stream."""
        with self._lock, suppress(OSError):
            self._erase_status()
            self._cleanup.close()

    def _erase_status(self) -> None:
        if self._has_status:
            self._has_status = False
            self._write(_ERASE_BELOW)

    def _write(self, text: str) -> None:
        with suppress(OSError, ValueError):
            self._stream.write(text)
            self._stream.flush()


def _allows_status(config: pytest.Config) -> bool:
    """Return whether the terminal may show a status line.

    It may not in CI, or if a test's own output would run into the status.
    """
    if os.environ.get("CI") or os.environ.get("TERM") == "dumb":
        return False
    has_live_log = config.pluginmanager.has_plugin("logging") and (
        config.getini("log_cli") or config.getoption("log_cli_level")
    )
    return config.getoption("capture", "no") in ("fd", "sys") and not has_live_log
