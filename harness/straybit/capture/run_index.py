"""An index of the messages of one run, so that a question about one does not read them all.

This module does no I/O.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Iterator, Sequence
from operator import attrgetter

from straybit.capture.messages import CapturedMessage
from straybit_faults.wire import Direction

MAX_INDEXED_RUNS = 4
"""A run with a flip is compared with the baseline, the run before it and the one after it."""

_TIME = attrgetter("at")
_TURN = attrgetter("turn")


class RunIndex:
    """The messages of `run`, by their connection, and its requests by their link."""

    def __init__(self, run: Sequence[CapturedMessage]) -> None:
        self.run = run
        self._by_connection: dict[tuple[str, int], list[CapturedMessage]] = defaultdict(list)
        for message in sorted(run, key=_TURN):
            self._by_connection[message.link, message.connection].append(message)
        self._requests: dict[str, list[CapturedMessage]] = defaultdict(list)
        for message in sorted(run, key=_TIME):
            if message.direction is Direction.UP:
                self._requests[message.link].append(message)

    @property
    def links(self) -> Collection[str]:
        """The links that carried a request."""
        return self._requests.keys()

    def requests_before(
        self, links: Iterable[str], time: float, count: int
    ) -> list[CapturedMessage]:
        """Return the last `count` requests on some links before a time, the latest one first."""
        earlier = []
        for link in links:
            requests = self._requests[link]
            end = bisect_left(requests, time, key=_TIME)
            earlier += requests[max(0, end - count) : end]
        return sorted(earlier, key=_TIME)[::-1][:count]

    def later_on_connection(self, message: CapturedMessage) -> Iterator[CapturedMessage]:
        """Yield the messages that follow a message on its connection, in both directions."""
        messages = self._by_connection.get((message.link, message.connection), [])
        for position in range(bisect_right(messages, message.turn, key=_TURN), len(messages)):
            yield messages[position]


_recent: deque[RunIndex] = deque(maxlen=MAX_INDEXED_RUNS)


def index_of(run: Sequence[CapturedMessage]) -> RunIndex:
    """Return the index of a run. It is kept for a while if the run is a tuple."""
    for index in tuple(_recent):
        if index.run is run:
            return index
    index = RunIndex(run)
    if isinstance(run, tuple):
        _recent.appendleft(index)
    return index
