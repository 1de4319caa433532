"""Follow the output of a container, and write it to files."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from straybit.backends.containers.engine import Engine

DRAIN_TIMEOUT_S = 10.0
"""After a restart, how long to wait for the rest of the output from before it."""


class _Move(NamedTuple):
    separator: bytes
    log: Path
    errors: Path
    done: threading.Event


class LogFollower:
    """Writes a container's output to files as it arrives.

    JSON objects go to `log`, and all other lines to `errors`.
    After a restart, the engine sends the whole log again; what was written already is skipped.
    """

    def __init__(self, engine: Engine, id: str, log: Path, errors: Path) -> None:
        self._engine = engine
        self._id = id
        self.move(log, errors)
        self.bytes_seen = 0
        self._pending_move: _Move | None = None
        self._partial_line = b""
        self._thread: threading.Thread | None = None

    def follow(self, on_end: Callable[[str], None]) -> None:
        """Start following the output. After a restart, the previous stream is drained first.

        Call `on_end(reason)` when the output ends, whether that is expected or not.
        """
        self._thread = threading.Thread(
            target=self._follow,
            args=(self._thread, on_end),
            name="straybit-container-log",
            daemon=True,
        )
        self._thread.start()

    def move(self, log: Path, errors: Path) -> None:
        """Use these files from the next call of `follow` on."""
        log.touch()
        errors.touch()
        self._log = log
        self._errors = errors

    def move_after(self, separator: str, log: Path, errors: Path) -> threading.Event:
        """Use these files after the line `separator`. The event is set when it has arrived."""
        done = threading.Event()
        self._pending_move = _Move(separator.encode(), log, errors, done)
        return done

    def close(self, within_s: float) -> None:
        """Wait up to `within_s` seconds for the output to end."""
        if self._thread is not None:
            self._thread.join(within_s)

    def _follow(self, previous: threading.Thread | None, on_end: Callable[[str], None]) -> None:
        if previous is not None:
            previous.join(DRAIN_TIMEOUT_S)
        reason = "the stream ended"
        try:
            # Two threads at once would write everything twice.
            if previous is None or not previous.is_alive():
                self._write(self._engine.api.logs(self._id, stream=True, follow=True))
        except Exception as error:
            reason = str(error)
        on_end(reason)

    def _write(self, chunks: Iterable[bytes]) -> None:
        lines = self._new_lines(chunks)
        while move := self._write_until_move(lines):
            self._pending_move = None
            self.move(move.log, move.errors)
            move.done.set()

    def _write_until_move(self, lines: Iterator[bytes]) -> _Move | None:
        with (
            self._log.open("ab", buffering=0) as log,
            self._errors.open("ab", buffering=0) as errors,
        ):
            for line in lines:
                move = self._pending_move
                if move is not None and line == move.separator:
                    return move
                file = log if line.startswith(b"{") else errors
                file.write(line + b"\n")
        return None

    def _new_lines(self, chunks: Iterable[bytes]) -> Iterator[bytes]:
        skip = self.bytes_seen
        for chunk in chunks:
            new_data = chunk[skip:]
            skip = max(0, skip - len(chunk))
            self.bytes_seen += len(new_data)
            *lines, self._partial_line = (self._partial_line + new_data).split(b"\n")
            yield from lines
