"""Collect observations of a cluster, from its logs and other sources,
in a list that callers can wait on.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from straybit.backends.clock import LIVE, Clock
from straybit.target import Exit

LOOK_EVERY_S = 0.02
"""Interval for reading the logs during a wait. Reading 20 files takes about 0.2 ms."""
LIMIT = 1_000_000
"""Maximum number of observations to keep.

The oldest tenth is dropped first, and counted in `dropped`.
"""
READ_BYTES = 1 << 20
"""Maximum number of bytes to read from one file at a time; the rest is read next time."""

_FIELDS = msgspec.json.Decoder(dict[str, Any])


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
    With `news`, what exists already is skipped, except for the last `tail_bytes` of each file.
    Lines of one file stay in order; an incomplete line is left for later.
    `gaps` counts, for each service, how often its log had been truncated, or could not be read.
    """

    def __init__(
        self, files: Mapping[str, Path], *, news: bool = False, tail_bytes: int = 0
    ) -> None:
        self._files = dict(files)
        self.gaps: Counter[str] = Counter()
        self._at = {
            service: max(0, _size(path) - tail_bytes) if news else 0
            for service, path in files.items()
        }

    def look(self) -> Iterator[Observation]:
        """Yield the new complete lines, service by service."""
        for service, path in self._files.items():
            for raw in self._new(service, path):
                yield _parse(service, raw)

    def _new(self, service: str, path: Path) -> list[bytes]:
        try:
            size = path.stat().st_size
            if size < self._at[service]:
                self.gaps[service] += 1
                self._at[service] = 0
            if size == self._at[service]:
                return []
            with path.open("rb", buffering=0) as file:
                file.seek(self._at[service])
                data = file.read(READ_BYTES) or b""
        except OSError as error:
            is_new = self._at[service] == 0 and isinstance(error, FileNotFoundError)
            self.gaps[service] += not is_new
            return []
        whole, newline, _ = data.rpartition(b"\n")
        if (
            not newline and len(data) == READ_BYTES
        ):  # of a line that is too long, each piece counts as unreadable
            whole = data
        self._at[service] += len(whole) + len(newline)
        return whole.split(b"\n") if whole or newline else []


class Observers:
    """Reads the logs on demand, and accepts observations from other sources.

    Usable from several threads.
    `gaps` counts the gaps in each log; see `Follower`.
    """

    def __init__(self, follower: Follower, clock: Clock = LIVE) -> None:
        self._follower = follower
        self.gaps = follower.gaps
        self._clock = clock
        self._seen: list[Observation] = []
        self._lock = threading.RLock()
        self.dropped = 0

    def exited(self, exit: Exit) -> None:
        """Add the exit of a service."""
        fields = {"status": exit.status, **({"host": exit.host} if exit.host else {})}
        self.add([Observation(exit.t, exit.service, "exit", fields)])

    def mark(self) -> int:
        """Return the current end of the list, to pass as `since` later."""
        with self._lock:
            self.catch_up()
            return self.dropped + len(self._seen)

    def seen(
        self, kind: str | None = None, source: str | None = None, *, since: int = 0
    ) -> list[Observation]:
        """Return the observations from `since` on,
        in order of arrival, optionally of one kind or source.
        """
        with self._lock:
            self.catch_up()
            part = self._seen[max(0, since - self.dropped) :]
        return [o for o in part if kind in (None, o.kind) and source in (None, o.source)]

    def wait_for(
        self, predicate: Callable[[Observation], bool], timeout_s: float, *, since: int = 0
    ) -> Observation | None:
        """Return the first observation from `since` on that `predicate` accepts,
        or None after `timeout_s`.
        """
        found: list[Observation] = []

        def look() -> bool:
            found[:] = filter(predicate, self.seen(since=since))
            return bool(found)

        self._clock.wait_until(look, timeout_s, every_s=LOOK_EVERY_S)
        return found[0] if found else None

    def catch_up(self) -> None:
        """Collect every line that is in the logs now."""
        with self._lock:
            while lines := [*self._follower.look()]:
                self.add(lines)

    def add(self, observations: list[Observation]) -> None:
        """Add observations."""
        with self._lock:
            self._seen.extend(observations)
            if len(self._seen) > LIMIT:
                del self._seen[: LIMIT // 10]
                self.dropped += LIMIT // 10


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except OSError:
        return 0


def _parse(service: str, raw: bytes) -> Observation:
    try:
        fields = _FIELDS.decode(raw)
        t, event = float(fields.pop("t")), str(fields.pop("event"))
    except (msgspec.DecodeError, KeyError, ValueError, TypeError):
        return Observation(0.0, service, "unreadable", {"line": raw[:200].decode(errors="replace")})
    fields.pop("service", None)
    return Observation(t, service, event, fields)
