"""The meaning of a protocol's messages.

It says which bytes are data, what a request does, what counts as an error,
and how to detect damage.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping

import msgspec

from straybit_faults.operation import (
    CallPart,
    OperationKind,
    ServerRole,
    TransactionStatus,
    WireEffect,
    WireOperation,
)
from straybit_faults.wire import Direction, Field, FieldClass

COUNT = "count"
"""The name of a number that only says how much a request changed, and that most programs ignore."""


class WholeMessage(msgspec.Struct, frozen=True, kw_only=True):
    """A complete message, as its sender sent it.

    `kind` is the wire's name for it (`command`).
    `identity` is what it is about (`SET order:7`), also in the reply.
    The offsets of `fields` count from the first byte of `data`.
    `is_complete` is False if the message was too long to be recorded in full.
    For `statement`, see `Message`.
    """

    direction: Direction
    kind: str
    identity: str
    data: bytes
    fields: tuple[Field, ...] = ()
    is_complete: bool = True
    statement: bytes = b""

    def content_of(self, name: str) -> bytes:
        """Return the bytes of the first field with this name; none if there is no such field."""
        for field in self.fields:
            if field.name == name:
                end = None if field.length is None else field.at + field.length
                return self.data[field.at : end]
        return b""


EffectReader = Callable[[WholeMessage], WireEffect | None]
"""Takes each message of one connection in turn, and returns the effect that it completes."""


class Value(msgspec.Struct, frozen=True):
    """Application data: `length` bytes at offset `at` of a message, within the field `field`.

    Values with the same `name` belong together, such as the prices in a list of orders.
    `former` is the name that version 0.3 used, if it was another one.

    `encoding` is only needed if the bytes do not show how they hold the value. It is one of:

    - `int-be`, `float-be`, `pg-numeric`, `pg-timestamp`, `pg-date`, `uuid` or `decimal128`;
    - `br` or `deflate`, as in HTTP's Content-Encoding; `protobuf`;
    - `memberlist-packet` or `memberlist-stream`, for such messages in LZW;
    - a compression followed by `kafka-records`, for a batch of Kafka;
    - `quoted-printable`, `encoded-word` or `lines base64`, as in mail;
    - `mask`, `deflate-stream` or `mask deflate-stream`, as in WebSocket.
      `context` then has the 4 bytes of the mask, if any, followed by the compressor's window;
    - `unread: REASON`, for data that cannot be decoded.
    """

    name: str
    field: str
    at: int
    length: int
    encoding: str = ""
    context: bytes = b""
    former: str = ""


def drop_namesakes(fields: Iterable[Field]) -> Iterable[Field]:
    """Return the fields that a flip can be aimed at: of several with one name, only the first."""
    first: dict[str, Field] = {}
    for field in fields:
        first.setdefault(field.name, field)
    return first.values()


def clip_fields(fields: Iterable[Field], size: int) -> Iterator[Field]:
    """Yield the fields that start in the first `size` bytes, cut off at that size."""
    for field in fields:
        if field.at < size:
            length = None if field.length is None else min(field.length, size - field.at)
            yield msgspec.structs.replace(field, length=length)


def payload(message: WholeMessage) -> Iterator[Value]:
    """Yield every field of the class `payload` as a value.

    Integers without a form are skipped, because they are part of the protocol.
    """
    for field in drop_namesakes(message.fields):
        if (
            field.cls is FieldClass.PAYLOAD
            and (field.form or not field.number)
            and field.length != 0
        ):
            yield whole(message, field, field.name)


def whole(message: WholeMessage, field: Field, name: str) -> Value:
    """Return the value that fills a field."""
    length = len(message.data) - field.at if field.length is None else field.length
    return Value(name, field.name, field.at, length, field.encoding, field.context)


def by_kind(message: WholeMessage) -> str:
    """Return `error` for a message of that kind, and otherwise an empty string."""
    return "error" if message.kind == "error" else ""


def _default_operation(message: WholeMessage) -> WireOperation:
    """Return an unknown operation, except for the kinds that version 0.5 took for deliveries."""
    is_delivery = message.kind in ("deliver", "delivery", "get_ok", "push")
    if is_delivery and message.direction is Direction.DOWN:
        return WireOperation(OperationKind.DELIVER)
    return WireOperation()


class ProtocolInfo(msgspec.Struct, frozen=True, kw_only=True):
    """What is known about a protocol apart from the layout of its messages. Every part is optional.

    `values` yields the data in a message, but no status, statement, option or name of a column:
    a flip there breaks the message, whether anybody checks the data or not.
    `error` returns the code of an error that a message reports, or an empty string.
    `is_setup` says whether a message sets up a connection, or explores the server;
    such messages are never flipped.
    `opaque` lists the kinds of messages whose content is encrypted.
    `unread` yields the reasons why `values` may miss data in a message, each as `CAUSE; ADVICE`
    or without advice.
    `schemes` maps the schemes of URLs to their usual ports.
    `usual` names the usual kinds of requests and of replies, for wires with many kinds.
    `state` is `package.module:function`, which yields what a server stores, given its URL.
    `remedy` says what would notice damage in transit, in any message.
    `remedies` has more specific advice for some kinds of messages.
    `readable` says how to connect without encryption, so that a flip can be aimed at a value.

    `follow` and `disrupt` also use the following; see `straybit_faults.operation`.

    `role` says what the server does with data.
    `operation` returns what a request does.
    Of a server's messages, it must know deliveries, and replies to a fetch that waits for its job.
    `query_words` returns the keywords and names in a request, without its data.
    They tell apart requests with one identity, such as two queries of the same table.
    `query_text` returns the whole statement of a request for reports, with `?` for its data.
    `part` returns the place of a message in its call.
    `transaction` returns what a reply says about the transaction on its connection, if anything.
    `http_status` returns the HTTP status of a reply, or an empty string.
    `has_errors_in_body` means that applications report errors inside successful replies.
    `has_tables` means that resources are tables or collections, rather than keys.
    `member_names` lists the values that only name the next one, as in a hash of Redis.
    `reset_command` is a shell command that removes the data of the resource `{}`.
    `row_reader` is `package.module:callable`, which takes a `StoreAccess`,
    and returns a `RowReader` for the server's data; see `straybit.engine.state.readers`.
    `redelivery_s` returns the time after which a broker delivers an unfinished job again,
    if a message tells. That may be any message, also one of the set-up.
    `effects` returns a reader for a new connection, if only the traffic shows what a server did.
    `advertised` yields the hosts and ports to which a reply sends its client.
    """

    values: Callable[[WholeMessage], Iterable[Value]] = payload
    error: Callable[[WholeMessage], str] = by_kind
    is_setup: Callable[[WholeMessage], bool] = lambda _: False
    opaque: frozenset[str] = frozenset()
    unread: Callable[[WholeMessage], Iterable[str]] = lambda _: ()
    schemes: Mapping[str, int] = {}
    usual: tuple[str, str] | None = None
    state: str = ""
    readable: str = "connect without TLS"
    remedy: str = "use TLS, or send a checksum with each message"
    remedies: Mapping[str, str] = {}
    role: ServerRole = ServerRole.SERVICE
    operation: Callable[[WholeMessage], WireOperation] = _default_operation
    query_words: Callable[[WholeMessage], frozenset[bytes]] = lambda _: frozenset()
    part: Callable[[WholeMessage], CallPart] = lambda _: CallPart()
    transaction: Callable[[WholeMessage], TransactionStatus | None] = lambda _: None
    http_status: Callable[[WholeMessage], str] = lambda _: ""
    has_errors_in_body: bool = False
    has_tables: bool = False
    member_names: frozenset[str] = frozenset()
    reset_command: str = ""
    row_reader: str = ""
    redelivery_s: Callable[[WholeMessage], float | None] = lambda _: None
    effects: Callable[[], EffectReader] | None = None
    advertised: Callable[[WholeMessage], Iterable[tuple[str, int]]] = lambda _: ()
    query_text: Callable[[WholeMessage], str] = lambda _: ""

    def remedy_for(self, kind: str) -> str:
        """Return what would notice damage in a message of this kind."""
        return self.remedies.get(kind, self.remedy)
