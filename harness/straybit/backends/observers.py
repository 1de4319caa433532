"""Collect a cluster's log lines and exits in one list, which callers can wait on."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from straybit.backends.clock import LIVE, Clock
from straybit.target import Exit
from straybit_faults.clock import RemoteClock

POLL_INTERVAL_S = 0.02
"""Interval for reading the logs during a wait. Reading 20 files takes about 0.2 ms."""
MAX_OBSERVATIONS = 1_000_000
"""Maximum number of observations to keep.

The oldest tenth is dropped first, and counted in `dropped`.
"""
READ_BYTES = 1 << 20
"""Maximum number of bytes to read from one file at a time; the rest is read next time."""

_LINE_DECODER = msgspec.json.Decoder(dict[str, Any])


class Observation(msgspec.Struct, frozen=True):
    """An observation of `source` at time `t`, on the machine's monotonic clock.

    `kind` is the event of a log line (`refused`, `alarm`, `request`, ...), or `exit`.
    It is `unreadable` for a line that is not a JSON object with `t` and `event`.
    """

    t: float
    source: str
    kind: str
    fields: dict[str, Any]


class Follower:
    """Reads what was appended to each service's NDJSON log since the last call.

    A file may be created later.
    If `news` is true, existing content is skipped, except for the last `tail_bytes` of each file.
    Lines of one file stay in order; an incomplete line is left for later.
    `gaps` counts, for each service, how often its log had been truncated, or could not be read.
    `written_on` is the clock of the services, if they may run on another machine.
    """

    def __init__(
        self,
        files: Mapping[str, Path],
        *,
        news: bool = False,
        tail_bytes: int = 0,
        written_on: RemoteClock | None = None,
    ) -> None:
        self._written_on = written_on or RemoteClock()
        self._files = dict(files)
        self.gaps: Counter[str] = Counter()
        self._offsets = dict.fromkeys(files, 0)
        if news:
            for service, path in files.items():
                self._offsets[service] = max(0, _size(path) - tail_bytes)

    def look(self) -> Iterator[Observation]:
        """Yield the new complete lines, service by service."""
        for service, path in self._files.items():
            for raw in self._read_new_lines(service, path):
                yield _parse(service, raw, self._written_on)

    def _read_new_lines(self, service: str, path: Path) -> list[bytes]:
        try:
            size = path.stat().st_size
            if size < self._offsets[service]:
                self.gaps[service] += 1
                self._offsets[service] = 0
            if size == self._offsets[service]:
                return []
            with path.open("rb", buffering=0) as file:
                file.seek(self._offsets[service])
                data = file.read(READ_BYTES) or b""
        except OSError as error:
            is_not_created_yet = self._offsets[service] == 0 and isinstance(
                error, FileNotFoundError
            )
            if not is_not_created_yet:
                self.gaps[service] += 1
            return []

        complete, newline, _ = data.rpartition(b"\n")
        if newline:
            self._offsets[service] += len(complete) + len(newline)
            return complete.split(b"\n")
        if len(data) == READ_BYTES:
            # The line is too long. Each piece of it becomes an unreadable observation.
            self._offsets[service] += len(data)
            return [data]
        return []


class Observers:
    """Reads the logs on demand, and accepts observations from other sources.

    Thread-safe.
    `gaps` counts the gaps in each log; see `Follower`.
    """

    def __init__(self, follower: Follower, clock: Clock = LIVE) -> None:
        self._follower = follower
        self.gaps = follower.gaps
        self._clock = clock
        self._observations: list[Observation] = []
        self._lock = threading.RLock()
        self.dropped = 0

    def exited(self, exit: Exit) -> None:
        """Add the exit of a service."""
        fields: dict[str, Any] = {"status": exit.status}
        if exit.host:
            fields["host"] = exit.host
        self.add([Observation(exit.t, exit.service, "exit", fields)])

    def mark(self) -> int:
        """Return the current end of the list, to pass as `since` later."""
        with self._lock:
            self.catch_up()
            return self.dropped + len(self._observations)

    def seen(
        self, kind: str | None = None, source: str | None = None, *, since: int = 0
    ) -> list[Observation]:
        """Return the observations from `since` on, optionally only those of one kind or source."""
        with self._lock:
            self.catch_up()
            recent = self._observations[max(0, since - self.dropped) :]
        return [
            observation
            for observation in recent
            if kind in (None, observation.kind) and source in (None, observation.source)
        ]

    def wait_for(
        self, predicate: Callable[[Observation], bool], timeout_s: float, *, since: int = 0
    ) -> Observation | None:
        """Return the first matching observation from `since` on, or None after `timeout_s`."""
        matches: list[Observation] = []

        def has_match() -> bool:
            matches.extend(filter(predicate, self.seen(since=since)))
            return bool(matches)

        self._clock.wait_until(has_match, timeout_s, every_s=POLL_INTERVAL_S)
        return matches[0] if matches else None

    def catch_up(self) -> None:
        """Collect every line that is in the logs now."""
        with self._lock:
            while lines := [*self._follower.look()]:
                self.add(lines)

    def add(self, observations: list[Observation]) -> None:
        """Add observations."""
        with self._lock:
            self._observations.extend(observations)
            if len(self._observations) > MAX_OBSERVATIONS:
                del self._observations[: MAX_OBSERVATIONS // 10]
                self.dropped += MAX_OBSERVATIONS // 10


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except OSError:
        return 0


def _parse(service: str, raw: bytes, clock: RemoteClock) -> Observation:
    try:
        fields = _LINE_DECODER.decode(raw)
        t = clock.from_monotonic(float(fields.pop("t")))
        event = str(fields.pop("event"))
    except (msgspec.DecodeError, KeyError, ValueError, TypeError):
        return Observation(0.0, service, "unreadable", {"line": raw[:200].decode(errors="replace")})
    fields.pop("service", None)
    return Observation(t, service, event, fields)
