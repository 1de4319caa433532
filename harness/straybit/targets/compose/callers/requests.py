"""Reduce the traffic between services to the kinds of request that succeed. No I/O."""

from __future__ import annotations

import math
import re
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from straybit.engine.capture.calls import CapturedCall, Pairing, ReplyStatus
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.capture.replies import error_in
from straybit.targets.compose.description.callers import ANY, KINDS, OTHER, SUBSCRIBE
from straybit.targets.compose.network.traffic import link_nodes
from straybit_faults.operation import OperationKind
from straybit_faults.wire import Direction

SETTLE_S = 0.2
"""How long a request must have had no new message to count as finished.

An error may follow its first reply.
"""
MAX_OPEN_S = 60.0
MAX_KEPT = 500
"""How many requests are kept of each kind and link."""

_SUBSCRIPTIONS = frozenset({"consume", "subscribe", "psubscribe", "ssubscribe", "listen"})
"""The verbs that begin a subscription in AMQP, NATS, Redis and PostgreSQL."""
_AMQP_CANCEL = b"\0\x3c\0\x1e"
_ID = re.compile(r"(?<![^\W_])(?=[^\W\d_]*\d)[^\W_]+")
"""Matches a word with a digit, which is taken for an id."""
_WITHOUT_REPLY = (OperationKind.PUBLISH, OperationKind.ACKNOWLEDGE)


class Request(NamedTuple):
    """A finished request from one service to another, as straybit's proxy has seen it.

    `error` is the protocol's error code, and contains no user data. Requests with the same `shape`
    differ at most in their ids and numbers.
    """

    kind: str
    callee: str
    began: float
    error: str = ""
    is_opaque: bool = False
    shape: str = ""
    connection: tuple[str, int] = ("", 0)


@dataclass
class _Connection:
    pairing: Pairing = field(default_factory=Pairing)
    subscribed: set[bytes] = field(default_factory=set)
    """The channels with a subscription. Only AMQP has several."""

    def add(self, message: CapturedMessage) -> None:
        self.pairing.add(message)
        channel = message.content_of("channel") if message.wire == "amqp" else b""
        if _ends_subscription(message):
            self.subscribed.discard(channel)
        elif message.direction is Direction.UP and _is_about_subscription(message):
            self.subscribed.add(channel)

    @property
    def is_waiting(self) -> bool:
        """Whether a connection to a broker has a subscription, or is waiting for messages."""
        unanswered = (call for call in self.pairing.calls if not call.replies)
        return bool(self.subscribed) or any(map(_is_fetch, unanswered))


class RequestLog:
    """The latest requests that each node has sent to other nodes, and whether they succeeded."""

    def __init__(self) -> None:
        self._connections: dict[tuple[str, int], _Connection] = defaultdict(_Connection)
        self._ended: dict[tuple[str, str, str], deque[Request]] = defaultdict(
            lambda: deque(maxlen=MAX_KEPT)
        )

    def add(self, capture: Capture, *, now: float) -> None:
        """Take newly captured traffic between services, and record each finished request."""
        for message in capture.messages:
            self._connections[message.link, message.connection].add(message)
        closed = {(end.link, end.connection): end.by for end in capture.closed}
        for key, connection in list(self._connections.items()):
            is_broken = closed.get(key, "client") != "client"
            calls, connection.pairing.calls = connection.pairing.calls, []
            for call in calls:
                last_at = max(message.at for message in (*call.requests, *call.replies))
                age_s = math.inf if key in closed else now - last_at
                if age_s >= SETTLE_S and _has_ended(call, is_broken=is_broken):
                    self._note(call)
                elif age_s < MAX_OPEN_S or _is_fetch(call):
                    connection.pairing.calls.append(call)
            if key in closed:
                del self._connections[key]

    def _note(self, call: CapturedCall) -> None:
        head = call.head
        error = next(filter(None, map(error_in, call.replies)), "")
        if call.requests:
            caller, callee = link_nodes(head.link)
            is_opaque = head.kind in head.protocol.opaque or head.wire == "turns"
            kind = ANY if is_opaque else _kind_of(call)
            shape = f"{kind} {_ID.sub('', head.identity)}"
            connection = head.link, head.connection
            request = Request(kind, callee, head.at, error, is_opaque, shape, connection)
            self._ended[caller, callee, request.kind].append(request)

    def requests(self, caller: str, *, since: float, until: float = math.inf) -> list[Request]:
        """Return a caller's requests that began in a period, in order."""
        own = (one for key, kept in self._ended.items() if key[0] == caller for one in kept)
        return sorted((one for one in own if since <= one.began < until), key=lambda one: one.began)

    def is_open(self, connection: tuple[str, int]) -> bool:
        """Return whether a recorded connection between two services is still open."""
        return connection in self._connections

    def working_kinds(
        self,
        caller: str,
        callees: Collection[str],
        *,
        since: float,
        until: float = math.inf,
        counts: Callable[[Request], bool] = lambda _: True,
    ) -> set[str]:
        """Return the kinds of request, such as reads, that a caller sent with success in a period.

        A subscription counts if it is open now.
        """
        requests = self.requests(caller, since=since, until=until)
        successes = (one for one in requests if one.callee in callees and not one.error)
        kinds = {one.kind for one in successes if counts(one)}
        if kinds:
            kinds.add(ANY)
        if "fetch" in kinds or any(one.is_waiting for one in self._between(caller, callees)):
            kinds.add(SUBSCRIBE)
        return kinds

    def _between(self, caller: str, callees: Collection[str]) -> Iterator[_Connection]:
        for (link, _), connection in self._connections.items():
            own_caller, callee = link_nodes(link)
            if own_caller == caller and callee in callees:
                yield connection


def _is_fetch(call: CapturedCall) -> bool:
    return call.operation.kind is OperationKind.FETCH


def _is_about_subscription(message: CapturedMessage) -> bool:
    names = message.kind, message.identity.partition(" ")[0].lower()
    return not _SUBSCRIPTIONS.isdisjoint(names)


def _ends_subscription(message: CapturedMessage) -> bool:
    """Return whether a captured message ends or refuses a client's subscription to a broker.

    An AMQP broker cancels a consumer whose queue has gone with its node.
    """
    is_reply = message.direction is Direction.DOWN
    if message.wire == "amqp":
        return message.kind == "close" or (
            is_reply and message.content_of("method") == _AMQP_CANCEL
        )
    is_refusal = message.wire == "resp" or _is_about_subscription(message)
    return is_refusal and bool(error_in(message))


def _has_ended(call: CapturedCall, *, is_broken: bool) -> bool:
    """Return whether a captured request has got its reply, or needs none.

    A broker answers some requests only to refuse them, and may close the connection for that.
    """
    if call.status is ReplyStatus.ERROR or any(not one.part.is_preamble for one in call.replies):
        return True
    needs_no_reply = call.operation.kind in _WITHOUT_REPLY
    return needs_no_reply and not (call.head.part.awaits_reply or is_broken)


def _kind_of(call: CapturedCall) -> str:
    kind = call.operation.kind
    if kind is OperationKind.UNKNOWN:
        return OTHER
    return str(kind) if kind in KINDS else ANY
