"""An index of the messages of one run, so that a question about one does not read them all.

This module does no I/O.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Sequence
from functools import cached_property
from operator import attrgetter

from straybit.engine.capture.calls import (
    CapturedCall,
    CapturedTransaction,
    group_transactions,
    pair_messages,
)
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.wire import Direction

MAX_INDEXED_RUNS = 4
"""A run with a flip is compared with the baseline, the run before it and the one after it."""

_TIME = attrgetter("at")
_TURN = attrgetter("turn")


class ConnectionCalls:
    """The `calls` of one connection."""

    def __init__(self, messages: Iterable[CapturedMessage]) -> None:
        self.calls = pair_messages(messages)
        self._by_turn = {request.turn: call for call in self.calls for request in call.requests}

    @cached_property
    def transactions(self) -> dict[CapturedCall, CapturedTransaction]:
        """The transaction of each call that has a request."""
        return group_transactions(self.calls)

    def call_of(self, request: CapturedMessage) -> CapturedCall | None:
        """Return the call of a request; None for any other message."""
        return self._by_turn.get(request.turn) if request.direction is Direction.UP else None


class RunIndex:
    """The calls of `run` by their connection, and its requests by their link."""

    def __init__(self, run: Sequence[CapturedMessage]) -> None:
        self.run = run
        self._by_connection: dict[tuple[str, int], list[CapturedMessage]] = defaultdict(list)
        for message in sorted(run, key=_TURN):
            self._by_connection[message.link, message.connection].append(message)
        self._paired: dict[tuple[str, int], ConnectionCalls] = {}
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

    def connection_of(self, message: CapturedMessage) -> ConnectionCalls:
        """Return the calls on a message's connection. They are paired when first needed."""
        key = (message.link, message.connection)
        if key not in self._paired:
            self._paired[key] = ConnectionCalls(self._by_connection.get(key, ()))
        return self._paired[key]

    def connections(self) -> list[ConnectionCalls]:
        """Return the calls of each connection."""
        return [self.connection_of(messages[0]) for messages in self._by_connection.values()]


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


def replies_to(
    request: CapturedMessage, run: Sequence[CapturedMessage]
) -> Sequence[CapturedMessage]:
    """Return the messages that answer a request."""
    call = index_of(run).connection_of(request).call_of(request)
    return () if call is None else call.replies


def is_rolled_back(request: CapturedMessage, run: Sequence[CapturedMessage]) -> bool:
    """Return whether the transaction of a request was undone, or could not be committed."""
    connection = index_of(run).connection_of(request)
    call = connection.call_of(request)
    return call is not None and connection.transactions[call].is_rolled_back
