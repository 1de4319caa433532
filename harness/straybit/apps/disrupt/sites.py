"""The sites of faults: the calls that a test has caused, and the jobs that consumers are given.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import groupby, pairwise
from typing import NamedTuple

from straybit.engine.capture.calls import CapturedCall, CapturedTransaction, ReplyStatus
from straybit.engine.capture.message_names import former_name, general_name
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.run_index import ConnectionCalls, index_of
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit_faults.operation import OperationKind, ServerRole, TransactionStatus, WireOperation
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

_WITHOUT_DATA = (OperationKind.SETUP, OperationKind.BEGIN, OperationKind.ROLLBACK)


class CallKey(NamedTuple):
    """What equal calls of two runs have in common.

    `after` is the last write of a transaction, if the call commits one.
    """

    link: str
    name: str
    after: str = ""
    is_delivery: bool = False

    @property
    def caller(self) -> str:
        """The service that opened the connection."""
        return link_ends(self.link)[0]

    @property
    def callee(self) -> str:
        """The service that accepted the connection."""
        return link_ends(self.link)[1]


@dataclass(frozen=True)
class CallSite:
    """A call that can be disrupted. A delivery has only `replies`, of at least `min_size` bytes.

    `aliases` are the keys that earlier versions may have given it.
    `commit` is the request that commits the call's transaction, if that comes later.
    `preparation` has the requests that prepared its statement in the round trip before it.
    `subject` has the statement of a delivery or a commit: the poll, or the last write.
    `claimed_at` is when the transaction of a poll ended.
    With `kills_caller`, a kill hits the caller just before this call, rather than the callee.
    """

    key: CallKey
    operation: WireOperation
    requests: tuple[CapturedMessage, ...]
    replies: tuple[CapturedMessage, ...]
    min_size: int = 0
    aliases: frozenset[CallKey] = frozenset()
    commit: CapturedMessage | None = None
    preparation: tuple[CapturedMessage, ...] = ()
    subject: CapturedMessage | None = None
    claimed_at: float = 0.0
    kills_caller: bool = False

    @cached_property
    def words(self) -> frozenset[bytes]:
        """The keywords and names in the call's statement, if its protocol has statements."""
        head = self.subject or self.messages[0]
        return head.protocol.query_words(head)

    @cached_property
    def statement(self) -> str:
        """The whole statement, without data and secrets."""
        head = self.subject or self.messages[0]
        return gate.mask(head.protocol.query_text(head))

    @property
    def at(self) -> float:
        """When the call began."""
        return self.messages[0].at

    @property
    def victim(self) -> str:
        """The service that is in the middle of its work after this call, or an empty string.

        It is never a database or a broker: whether these keep their data is another question.
        """
        if self.kills_caller:
            return self.key.caller
        if self.key.is_delivery or self.operation.kind is OperationKind.ACKNOWLEDGE:
            return "" if self.key.caller == TEST else self.key.caller
        is_service = self.requests[0].protocol.role is ServerRole.SERVICE
        is_queue = self.operation.kind in (OperationKind.PUBLISH, OperationKind.FETCH)
        return self.key.callee if is_service and not is_queue else ""

    @property
    def messages(self) -> tuple[CapturedMessage, ...]:
        """All messages of the call."""
        return self.requests + self.replies

    @property
    def is_write(self) -> bool:
        """Whether the call may change something. A delivery takes work out of a queue."""
        return self.key.is_delivery or self.operation.kind.may_write

    @property
    def is_likely_write(self) -> bool:
        """Whether the call may change something, and does not look like a read."""
        return self.key.is_delivery or (self.is_write and not self.operation.looks_like_read)

    def is_like(self, other: CallSite) -> bool:
        """Return whether both have the same key, and both or neither may write."""
        if other.operation.looks_like_read and self.words != other.words:
            return False  # all calls of functions have the same key
        return (self.key, self.is_write) == (other.key, other.is_write)


class RequestShape(NamedTuple):
    """What a request has in common with its repetitions."""

    key: CallKey
    words: frozenset[bytes]


def query_of(message: CapturedMessage) -> RequestShape:
    """Return a request without its data."""
    return RequestShape(_key_of(message), message.protocol.query_words(message))


class BackgroundTraffic:
    """What services send while no test runs."""

    def __init__(self, idle: Sequence[CapturedMessage]) -> None:
        self._requests: set[tuple[RequestShape, OperationKind]] = set()
        self._empty_replies: dict[RequestShape, list[CapturedMessage]] = {}
        for call in (call for calls in index_of(idle).connections() for call in calls.calls):
            self._requests.update((query_of(one), one.operation.kind) for one in call.requests)
            query = query_of(call.head)
            # A query that gets values without a test, such as the next id, asks for no job.
            if not (query.words and any(reply.leaves for reply in call.replies)):
                self._empty_replies.setdefault(query, []).extend(call.replies)
        self._polled = {query.key for query in self._empty_replies}
        sites = [site for calls in index_of(idle).connections() for site in _requests_on(calls)]
        self.keys = frozenset(site.key for site in sites if self.has_request(site.requests[0]))

    def has_request(self, request: CapturedMessage) -> bool:
        """Return whether the same request is sent while idle, apart from its data."""
        # An acknowledgement may come seconds after its job, and still belongs to it.
        if request.operation.kind is OperationKind.ACKNOWLEDGE:
            return False
        return (query_of(request), request.operation.kind) in self._requests

    def empty_replies_to(self, call: CapturedCall) -> Sequence[CapturedMessage] | None:
        """Return the replies that a poll gets if there is no job; None if the call is no poll."""
        if _key_of(call.head) not in self._polled:  # this saves reading each statement
            return None
        return self._empty_replies.get(query_of(call.head))

    def has(self, site: CallSite) -> bool:
        """Return whether a request is a poll, a heartbeat or a health check."""
        if site.operation.kind is OperationKind.FETCH:
            return True
        return site.key in self.keys and self.has_request(site.requests[0])


def sites_in(run: Sequence[CapturedMessage], background: BackgroundTraffic) -> list[CallSite]:
    """Return the sites that a test has caused, in chronological order."""
    sites: list[CallSite] = []
    for connection in index_of(run).connections():
        sites += (site for site in _requests_on(connection) if not background.has(site))
        calls = (call for call in connection.calls if _may_deliver(call, connection))
        sites += filter(None, (_delivery_in(call, connection, background) for call in calls))
    return sorted(sites, key=lambda site: site.messages[0].at)


def all_sites_in(run: Sequence[CapturedMessage], background: BackgroundTraffic) -> list[CallSite]:
    """Like `sites_in`, but also return the requests on which no data depends, such as BEGIN."""
    sites = sites_in(run, background)
    keys = {key for site in sites if site.requests for key in (site.key, *site.aliases)}
    for connection in index_of(run).connections():
        for call in connection.calls:
            key, kind = _key_of(call.head), call.operation.kind
            if not call.requests or is_setup(call.head) or call.head.part.is_optional:
                continue
            if key not in keys and kind in (*_WITHOUT_DATA, OperationKind.FETCH):
                replies = () if kind is OperationKind.FETCH else tuple(call.replies)
                operation = WireOperation(OperationKind.SETUP)
                sites.append(CallSite(key, operation, tuple(call.requests), replies))
    return sorted(sites, key=lambda site: site.at)


def sites_with(key: CallKey, sites: Iterable[CallSite]) -> list[CallSite]:
    """Return the sites that have a key. If some of them may write, return only those."""
    matching = [site for site in sites if site.key == key]
    return [site for site in matching if site.is_write] or matching


def find_hit(calls: Sequence[CallSite], receipt: Receipt, wire: str) -> CallSite | None:
    """Return the call with the message that a receipt is about. `wire` is that of its toxic."""
    sent = receipt.sent or 0.0
    place = (receipt.proxy, receipt.direction, receipt.message, receipt.offset)
    name = general_name(receipt.identity or "")
    distances = {}
    for index, call in enumerate(calls):
        for message in call.messages:
            if receipt.direction is Direction.UP and name not in ("", _key_of(message).name):
                continue
            if (message.link, message.direction, message.kind, message.offset) == place:
                distances[index] = _distance(message, sent)
        # A reply is not captured if the connection was closed before its end.
        is_unanswered = receipt.direction is Direction.DOWN and not call.replies
        is_unanswered &= call.operation.kind is not OperationKind.SETUP
        if is_unanswered and call.key[:2] == (receipt.proxy, name):
            distances[index] = _distance(call.requests[-1], sent)
    # Each new connection has a message at offset 0, so a retry may stand in the same place.
    nearest = min(distances, key=distances.__getitem__, default=None)
    if receipt.direction is Direction.UP and nearest is None:
        return _incomplete_call(receipt, wire)
    return None if nearest is None else calls[nearest]


def _distance(message: CapturedMessage, acted_at: float) -> tuple[bool, float]:
    """Prefer an earlier request: it may have been held for long, and its retry comes at once."""
    is_retry = message.direction is Direction.UP and message.at > acted_at
    return is_retry, abs(message.at - acted_at)


def _incomplete_call(receipt: Receipt, wire: str) -> CallSite | None:
    """Return an HTTP request whose connection was closed before its body came."""
    if receipt.message != "request" or receipt.identity is None:
        return None
    request = CapturedMessage(
        link=receipt.proxy,
        wire=wire,
        connection=receipt.connection,
        direction=Direction.UP,
        kind="request",
        identity=receipt.identity,
        data=b"",
        fields=(),
        at=receipt.sent or 0.0,
    )
    return CallSite(_key_of(request), request.operation, (request,), ())


def _key_of(message: CapturedMessage) -> CallKey:
    return CallKey(message.link, general_name(message.identity))


def _requests_on(connection: ConnectionCalls) -> Iterator[CallSite]:
    """Yield the requests on a connection. A pipeline to a store is one site."""
    calls = [call for call in connection.calls if call.requests]
    preparations = {
        call: tuple(earlier.requests)
        for earlier, call in pairwise(calls)
        if earlier.head.part.is_optional and earlier.head.identity == call.head.identity
    }
    for _, pipeline in groupby(calls, lambda call: call.pipeline):
        candidates = (
            _request_in(call, connection.transactions[call], preparations.get(call, ()))
            for call in pipeline
        )
        sites = [site for site in candidates if site is not None]
        if len(sites) > 1 and sites[0].requests[0].protocol.role is ServerRole.STORE:
            yield _merge_pipeline(sites)
        else:
            yield from sites


def _merge_pipeline(sites: Sequence[CallSite]) -> CallSite:
    """Return the first write of a pipeline, or else its first read."""

    def rank(site: CallSite) -> tuple[bool, ...]:
        return site.is_write, site.operation.kind is not OperationKind.FETCH, site.is_likely_write

    main = max(sites, key=rank)
    equal = [site for site in sites if site.requests[0].identity == main.requests[0].identity]
    return replace(
        main,
        requests=tuple(request for site in equal for request in site.requests),
        replies=tuple(reply for site in equal for reply in site.replies),
        aliases=main.aliases | {site.key for site in sites},
    )


def _request_in(
    call: CapturedCall, transaction: CapturedTransaction, preparation: tuple[CapturedMessage, ...]
) -> CallSite | None:
    """Return the site for a call with a request; None if no data depends on it."""
    operation = call.operation
    if call.status is ReplyStatus.ERROR and call.head.operation.kind is OperationKind.WRITE:
        operation = call.head.operation  # also if the write has failed while it was prepared
    if operation.kind in _WITHOUT_DATA or call.head.kind in call.head.protocol.opaque:
        return None
    replies = tuple(reply for reply in call.replies if not is_setup(reply))
    aliases = frozenset({CallKey(call.head.link, former_name(call.head))})
    site = CallSite(
        _key_of(call.head),
        operation,
        tuple(call.requests),
        replies,
        aliases=aliases,
        preparation=preparation,
    )
    if call.operation.kind is OperationKind.COMMIT:
        return _name_commit(site, transaction.calls[:-1])
    first, last = transaction.calls[0], transaction.calls[-1]
    statuses = (reply.protocol.transaction(reply) for reply in call.replies)
    is_inside = first.operation.kind is OperationKind.BEGIN or TransactionStatus.OPEN in statuses
    has_write = any(other.operation.kind.may_write for other in transaction.calls[:-1])
    # In a pipeline, the commit is on its way before the reply is lost.
    is_separate = last.operation.kind is OperationKind.COMMIT and last.pipeline != call.pipeline
    return (
        replace(site, commit=last.requests[0]) if is_inside and has_write and is_separate else site
    )


def _name_commit(commit: CallSite, earlier: Sequence[CapturedCall]) -> CallSite | None:
    """Name a commit after the last write of its transaction; return None if that only read."""

    def key_after(call: CapturedCall) -> CallKey:
        return commit.key._replace(after=general_name(call.head.identity))

    writes = [call for call in earlier if call.operation.kind.may_write]
    if not writes:
        return None
    likely_writes = [call for call in writes if not call.operation.looks_like_read]
    last_write = (likely_writes or writes)[-1]
    return replace(
        commit,
        key=key_after(last_write),
        subject=last_write.head,
        operation=WireOperation(OperationKind.COMMIT, looks_like_read=not likely_writes),
        aliases=frozenset({commit.key, *map(key_after, earlier[earlier.index(last_write) :])}),
    )


def _may_deliver(call: CapturedCall, connection: ConnectionCalls) -> bool:
    kind = call.operation.kind
    if kind in _WITHOUT_DATA or not call.replies or call.head.kind in call.head.protocol.opaque:
        return False
    if kind is not OperationKind.COMMIT:
        return True
    # The result of a fetch may only come when its transaction ends.
    earlier = connection.transactions[call].calls if call.requests else ()
    return any(other.operation.kind is OperationKind.FETCH for other in earlier)


def _delivery_in(
    call: CapturedCall, connection: ConnectionCalls, background: BackgroundTraffic
) -> CallSite | None:
    """Return the site for the job that a call brings to its caller, if it brings one."""
    kind = call.operation.kind
    if kind is OperationKind.DELIVER:
        return _delivery(call, call.replies)
    if kind is OperationKind.FETCH:
        return _delivery(call, call.replies) if call.status is ReplyStatus.SUCCESS else None
    # An application may also poll a table or a URL. Only its idle traffic shows what is empty.
    empty = background.empty_replies_to(call)
    if empty is None:
        return None
    for reply in call.replies:
        idle_size = max((len(idle.data) for idle in empty if idle.kind == reply.kind), default=0)
        if len(reply.data) > idle_size and not is_setup(reply):
            delivery = _delivery(call, [reply], min_size=idle_size + 1)
            last_call = connection.transactions[call].calls[-1] if call.requests else call
            return replace(delivery, subject=call.head, claimed_at=last_call.head.at)
    return None


def _delivery(
    call: CapturedCall, replies: Sequence[CapturedMessage], *, min_size: int = 0
) -> CallSite:
    key = _key_of(replies[0])
    former = key._replace(name=former_name(replies[0]))
    return CallSite(
        key._replace(is_delivery=True),
        call.operation,
        requests=(),
        replies=tuple(replies),
        min_size=min_size,
        aliases=frozenset({key, former, former._replace(is_delivery=True)}),
    )
