"""One run of a command in a container: its output so far, and the reasons to give it up."""

from __future__ import annotations

import time
from collections.abc import Callable

from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.exec_stream import POLL_INTERVAL_S, ExecStream
from straybit.backends.signals import is_stopping

COMMAND_TIMEOUT_S = 60.0
"""The default time limit."""
STOPPING_TIMEOUT_S = 2.0
"""The time limit once straybit has been told to stop.

A signal interrupts only the main thread, which then waits for the commands of other threads.
"""
MAX_OUTPUT_BYTES = 256 << 20


class CommandRun:
    """Collects the output of a command. Methods raise EngineError with the reason to give up.

    `check_container` is called during every wait, and may raise such an error, too.
    """

    def __init__(
        self, timeout_s: float, check_container: Callable[[], None] = lambda: None
    ) -> None:
        self._timeout_s = timeout_s
        self._check_container = check_container
        self._started_at = time.monotonic()
        self.output = bytearray()

    def text(self) -> str:
        """Return the output, with escapes for bytes that are not UTF-8."""
        return self.output.decode(errors="backslashreplace")

    def check(self) -> None:
        """Raise EngineError if the command must be given up."""
        self._check_container()
        elapsed_s = time.monotonic() - self._started_at
        if elapsed_s > self._timeout_s:
            raise EngineError(f"it did not finish within {self._timeout_s:g} s")
        if elapsed_s > STOPPING_TIMEOUT_S and is_stopping():
            raise EngineError("straybit was told to stop")
        if len(self.output) > MAX_OUTPUT_BYTES:
            raise EngineError(f"it printed more than {MAX_OUTPUT_BYTES >> 20} MiB")

    def read(self, stream: ExecStream) -> None:
        """Wait briefly for more output."""
        self.check()
        self.output += stream.read()

    def read_until_exit(self, stream: ExecStream) -> int:
        """Read all output of a process, and return its exit code."""
        while not stream.has_ended:
            self.read(stream)
        while (exit_code := stream.exit_code()) is None:
            self.check()
            time.sleep(POLL_INTERVAL_S)
        if exit_code:
            self.output += stream.errors
        return exit_code
