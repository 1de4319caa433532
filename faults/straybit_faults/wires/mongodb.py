"""The wire `mongodb`: MongoDB's protocol.

Source: https://www.mongodb.com/docs/manual/reference/mongodb-wire-protocol/

Kinds: `message` for commands and replies;
a client's handshake may use the older `query` and `answer`.
Fields are the paths of values, such as `documents.0.price` and `cursor.firstBatch.0.name`.
Identity: the command with its database and collection,
such as `insert shop.orders`, also for its replies.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

import msgspec

from straybit_faults.about import COUNT, ProtocolInfo, Value, WholeMessage, payload, whole
from straybit_faults.numbers import read_number
from straybit_faults.operation import CallPart, OperationKind, ServerRole, WireOperation
from straybit_faults.wire import Direction, Field, Message
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.bounded import Recent
from straybit_faults.wires.bson import fields_in
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, number
from straybit_faults.wires.grammar import BaseSession

_DATA = re.compile(
    r"(?:documents|(?:updates|deletes)\.\d+\.[qu]|filter|query|update|pipeline|cursor\.\w+Batch|"
    r"values?|upserted|ops\.\d+\.(?:document|filter|updateMods))\."
    r"|(?:n|nModified|limit|skip)$"
)
"""Paths of data; everything else is part of the protocol, such as sessions and times."""

_MORE_TO_COME = 2
"""The flag of a reply after which another one follows without a request."""


def _class(path: str) -> C:
    return C.PAYLOAD if _DATA.match(path) else C.PROTOCOL


def _sections(data: bytes) -> Iterator[Field]:
    """Yield the values of a command or reply, and of the lists of documents that belong to it."""
    at = 0
    while at + 5 <= len(data) and data[at] in (0, 1):
        size = int.from_bytes(data[at + 1 : at + 5], "little")
        if data[at] == 0:
            yield from fields_in(data, at + 1, _class)
        else:
            place = data.find(b"\0", at + 5) + 1
            name, order = data[at + 5 : max(0, place - 1)].decode(errors="backslashreplace"), 0
            while 0 < place < min(len(data), at + 1 + size):
                yield from fields_in(data, place, _class, f"{name}.{order}.")
                place, order = (
                    place + max(5, int.from_bytes(data[place : place + 4], "little")),
                    order + 1,
                )
        at += 1 + max(4, size)


def _document(name: str) -> Part:
    return Part(name, cls=C.PROTOCOL, inside=lambda data: fields_in(data, 0, _class))


_FLAGS = number("flags", 4, C.FLAGS)
_FRAMES = Frames(
    length_adds=0,
    little=True,
    largest=48_000_000 + 16_384,  # maxMessageSizeBytes
    parts=(
        number("length", 4, C.LENGTH),
        *(number(name, 4, C.PROTOCOL) for name in ("request_id", "response_to")),
        number("opcode", 4, C.TYPE),
    ),
    kinds=Kinds(
        12,
        {
            b"\xdd\7\0\0": Kind(
                "message", (_FLAGS, Part("sections", cls=C.PROTOCOL, inside=_sections))
            ),
            b"\xdc\7\0\0": Kind("compressed", (Part("data", cls=C.PROTOCOL),)),
            b"\xd4\7\0\0": Kind(  # only for the handshake
                "query",
                (
                    _FLAGS,
                    Part("name", b"\0", C.TYPE),
                    Part("range", 8, C.PROTOCOL),
                    _document("query"),
                ),
            ),
            b"\1\0\0\0": Kind(
                "answer", (_FLAGS, Part("range", 16, C.PROTOCOL), _document("reply"))
            ),
        },
    ),
)


class _Session(BaseSession):
    """Names replies after their requests, which they refer to by number."""

    def __init__(self) -> None:
        self.asked: Recent[bytes, str] = Recent()

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        """Name a message after its command, database and collection."""
        head = {field.name: text(field) for field in message.fields[:5]}
        found = {field.name: field for field in message.fields[_HEAD[message.kind] :]}
        identity = self.asked.get(head["response_to"])
        is_reply = head["response_to"] != bytes(4)
        if not is_reply and found:
            first = next(iter(found))
            command = first.partition(".")[0]
            names = [
                found[one]
                for one in ("$db", "collection" if command == "getMore" else first)
                if one in found
            ]
            names = names if first == command else names[:1]
            where = ".".join(
                text(one).decode(errors="replace") for one in names if not one.is_number
            )
            identity = f"{command} {where}".rstrip()
        if identity is not None and (
            not is_reply or int.from_bytes(head.get("flags", b""), "little") & _MORE_TO_COME
        ):
            self.asked[head["request_id"]] = identity

        def value(name: str) -> float | None:
            field = found.get(name)
            return None if field is None else read_number(text(field), field.form, little=True)

        codes = [value(name) for name in _CODES if name in found] if is_reply else []
        error = str(codes[0]) if codes else "error" if is_reply and value("ok") == 0 else ""
        return msgspec.structs.replace(message, identity=identity, error=error)


_HEAD = {"message": 6, "compressed": 5, "query": 8, "answer": 7}
"""Number of fields in front of the first value."""

_CODES = ("code", "writeErrors.0.code", "writeConcernError.code")

_CONTAINER = re.compile(
    r"^(?:documents|cursor\.\w+Batch|updates|deletes)\.\d+\."
    r"|^ops\.\d+\.(?:document\.)?"  # of bulkWrite
    r"|\.\d+(?=\.|$)"
)

_COMPRESSED = "unread: MongoDB's compression; connect without compressors="


def _data(message: WholeMessage) -> Iterator[Value]:
    """Yield documents and conditions by the names of their members."""
    if message.kind == "compressed":
        for field in message.fields:
            if field.name == "data":
                value = whole(message, field, field.name)
                yield msgspec.structs.replace(value, encoding=_COMPRESSED)
        return
    for value in payload(message):
        name = COUNT if value.name in ("n", "nModified") else _CONTAINER.sub("", value.name)
        yield msgspec.structs.replace(value, name=name)


_READS = frozenset({"find", "getMore", "count", "distinct", "explain", "aggregate"})
_WRITES = frozenset({"insert", "update", "delete", "findAndModify", "bulkWrite"})
_WRITING_STAGE = re.compile(rb"[\x02\x03]\$(?:out|merge)\0")
"""The BSON element with which an aggregation stores its result."""


def _operation(message: WholeMessage) -> WireOperation:
    """Return the operation of a command.

    `commitTransaction` is unknown, because its writes may have used other connections.
    """
    command = message.identity.partition(" ")[0]
    if command in _WRITES or (command == "aggregate" and _WRITING_STAGE.search(message.data)):
        return WireOperation(
            OperationKind.WRITE, replaces=command == "update", removes=command == "delete"
        )
    if command == "aggregate" and not message.is_complete:
        return WireOperation(looks_like_read=True)
    return WireOperation(OperationKind.READ if command in _READS else OperationKind.UNKNOWN)


def _part(message: WholeMessage) -> CallPart:
    if message.direction is Direction.UP:
        return CallPart(key=message.content_of("request_id"), begins=True)
    return CallPart(key=message.content_of("response_to"))


_SETUP = (
    "hello ismaster saslStart saslContinue authenticate ping buildInfo endSessions killCursors "
    "getParameter"
)
WIRE = Framed(
    "mongodb",
    _FRAMES,
    opening=rb".{8}\x00{4}[\xdd\xd4]\x07\x00\x00",
    setup=_SETUP.split(),
    session=_Session,
    identity="insert shop.orders",
    renamed={"sections": "PATH", "query": "PATH", "reply": "PATH"},
    about=ProtocolInfo(
        values=_data,
        schemes={"mongodb": 27017},
        usual=("message", "message"),
        readable="connect without tls=true",
        remedy="MongoDB has no checksum on the wire that its drivers use: connect with tls=true",
        role=ServerRole.STORE,
        operation=_operation,
        part=_part,
        has_tables=True,
        row_reader="straybit.engine.state.readers.mongodb:MongodbReader",
    ),
)
