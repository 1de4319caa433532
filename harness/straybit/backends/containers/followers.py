"""Follow the output of a container, and write it to files."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from pathlib import Path

from straybit.backends.containers.engine import Engine

LAST_S = 10.0
"""Time limit for the rest of a container's output to arrive,
before its output after a restart is read.
"""


class LogFollower:
    """Writes a container's output to `log` as it arrives,
    and lines that are not JSON objects to `errors`.

    After a restart the engine sends the whole log again; what was written already is skipped.
    """

    def __init__(self, engine: Engine, id: str, log: Path, errors: Path) -> None:
        self._engine = engine
        self._id = id
        self._log = log
        self._errors = errors
        self._errors.touch()
        self._log.touch()
        self._taken = 0
        self._left = b""
        self._thread: threading.Thread | None = None

    def follow(self, on_end: Callable[[str], None]) -> None:
        """Follow the output since the container's latest start, once the earlier output has ended.

        Call `on_end(why)` when the output ends, whether that is expected or not.
        """
        self._thread = threading.Thread(
            target=self._follow,
            args=(self._thread, on_end),
            name="straybit-container-log",
            daemon=True,
        )
        self._thread.start()

    def close(self, within_s: float) -> None:
        """Return when the output has ended, or after `within_s`."""
        if self._thread is not None:
            self._thread.join(within_s)

    def _follow(self, last: threading.Thread | None, on_end: Callable[[str], None]) -> None:
        if last is not None:
            last.join(LAST_S)
        why = "it came to its end"
        try:
            if last is None or not last.is_alive():  # two at a time would write everything twice
                self._write(self._engine.api.logs(self._id, stream=True, follow=True))
        except Exception as error:
            why = str(error)
        on_end(why)

    def _write(self, chunks: Iterable[bytes]) -> None:
        skip = self._taken
        with (
            self._log.open("ab", buffering=0) as log,
            self._errors.open("ab", buffering=0) as errors,
        ):
            for chunk in chunks:
                fresh = chunk[skip:]
                skip = max(0, skip - len(chunk))
                self._taken += len(fresh)
                *lines, self._left = (self._left + fresh).split(b"\n")
                log.write(b"".join(line + b"\n" for line in lines if line.startswith(b"{")))
                errors.write(b"".join(line + b"\n" for line in lines if not line.startswith(b"{")))
