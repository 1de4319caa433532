"""The lines in the logs of an application's containers that have not been read yet."""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator
from contextlib import suppress

from straybit.backends.containers.containers import Containers, service_of
from straybit.backends.containers.engine import EngineError


class UnreadLogs:
    """Collects new lines from the containers' logs, and returns each once. Thread-safe."""

    def __init__(self, containers: Containers) -> None:
        self._containers = containers
        self._lock = threading.RLock()
        self._read_until: dict[str, float] = {}
        self._unread: dict[str, list[tuple[float, str]]] = {}

    def skip_to_end(self, names: Iterable[str]) -> None:
        """Discard the containers' unread log lines, and follow the given containers from now on."""
        with self._lock:
            self._read_until = {name: self._time_of_last_line(name) for name in names}
            self._unread.clear()

    def take(self, names: Iterable[str]) -> Iterator[tuple[str, float, str]]:
        """Yield the service, the Unix time and the text of each log line since the last call."""
        for name in names:
            with self._lock:
                self._read_new_lines(name)
                lines = self._unread.pop(name)
            for at, line in lines:
                yield service_of(name), at, line

    def save(self, name: str) -> None:
        """Read the log of a container that may be about to be removed."""
        with self._lock, suppress(EngineError):
            if name in self._read_until:
                self._read_new_lines(name)

    def _read_new_lines(self, name: str) -> None:
        after = self._read_until.setdefault(name, 0.0)  # it may have joined later
        lines = self._containers.whole_log(name, after=after)
        self._read_until[name] = max([after, *(at for at, _ in lines)])
        self._unread.setdefault(name, []).extend(lines)

    def _time_of_last_line(self, name: str) -> float:
        return max((at for at, _ in self._containers.log(name, tail=1)), default=0.0)
