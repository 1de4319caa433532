"""The wire `postgres`: PostgreSQL's protocol 3.

Source: https://www.postgresql.org/docs/current/protocol-message-formats.html

Kinds have the documentation's names in lower case:
`query`, `parse`, `bind`, `row_description`, `data_row`, ...
The values of a `data_row` are called `column.NAME`, those of a `bind` `param1`,
`param2`, ..., each with a `.length`.
A column is called `column3` instead if its name has characters other than letters,
digits, `_` and `-`,
if an earlier column has the same name,
or if the wire began to read after the columns were described.
A parameter's label is its column, if the statement tells; see `pg_values` for binary values.
Identity: the statement without its details, such as `SELECT ... FROM account`,
for a request and all its answers;
`STARTUP` from the first packet until the server is ready.
See `pg_replication` for what replicas and subscribers get.
After a request for TLS was accepted, messages are those of the wire `tls`;
GSSAPI sends only `application_data`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator

import msgspec

from straybit_faults.about import ProtocolInfo, WholeMessage
from straybit_faults.wire import Field, Message
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.bounded import Pending, Recent
from straybit_faults.wires.framed import Expected, Framed, Frames, Kind, Kinds, Part, Repeat, number
from straybit_faults.wires.pg_replication import COPIED, Replication
from straybit_faults.wires.pg_values import (
    add_cast_types,
    data_in_postgres,
    label_values,
    unread_in_postgres,
)
from straybit_faults.wires.sql import (
    MAX_PREPARED,
    abridge,
    abridge_main,
    name_columns,
    rename_fields,
)
from straybit_faults.wires.sql_names import name_parameters
from straybit_faults.wires.tls import OPAQUE, RECORDS
from straybit_faults.wires.tls import SETUP as TLS_SETUP

MAX_STATEMENTS = 1_024
"""Maximum number of prepared statements remembered for each connection.

The same limit applies to portals.
"""

MAX_TEXTS = 128
"""Maximum number of statements whose types are remembered by their text for each connection."""


def _list(name: str, *parts: Part) -> tuple[Part | Repeat, ...]:
    """Return the parts of a list: a count of two bytes, then `parts` that many times."""
    return number(name, 2, C.LENGTH), Repeat(name, parts)


def _values(name: str) -> tuple[Part | Repeat, ...]:
    return _list(
        f"{name}s",
        number(f"{name}{{}}.length", 4, C.LENGTH),
        Part(f"{name}{{}}", f"{name}{{}}.length"),
    )


_HEADER = (Part("type", 1, C.TYPE), number("length", 4, C.LENGTH))
_CODE = number("code", 4, C.TYPE)
_METHOD = number("method", 4, C.TYPE)
_SECRET = Part("secret", cls=C.PROTOCOL)
_KEY = (number("process", 4, C.PROTOCOL), _SECRET)
_OPTIONS = Repeat(b"\0", (Part("name{}", b"\0", C.PROTOCOL), Part("value{}", b"\0", C.PROTOCOL)))
_TYPES = _list("types", number("type{}", 4, C.TYPE))
_FORMATS = _list("formats", number("format{}", 2, C.FLAGS))
_COPY = Kind("copy_response", (Part("format", 1, C.FLAGS), *_FORMATS))
_REPORT = (Repeat(b"\0", (Part("field{}", 1, C.TYPE), Part("text{}", b"\0"))),)
_TARGET = (Part("what", 1, C.TYPE), Part("name", b"\0"))
_COLUMN = (
    Part("name{}", b"\0"),
    number("table{}", 4),
    number("attribute{}", 2),
    number("type{}", 4, C.TYPE),
    number("size{}", 2, C.LENGTH),
    number("modifier{}", 4),
    number("format{}", 2, C.FLAGS),
)

_BOTH: dict[bytes, Kind | Kinds | Expected] = {b"d": Expected(5, COPIED), b"c": Kind("copy_done")}

_REPLIES: dict[bytes, Kind | Kinds | Expected] = {
    b"R": Kinds(
        5,  # the method: 0 is success
        {b"\0\0\0\0": Kind("authentication_ok", (_METHOD,))},
        other=Kind("authentication", (_METHOD, Part("data", cls=C.PROTOCOL))),
    ),
    b"K": Kind("backend_key_data", _KEY),
    b"S": Kind("parameter_status", (Part("name", b"\0"), Part("value", b"\0"))),
    b"v": Kind("negotiate_protocol_version", (number("version", 4, C.PROTOCOL), Part("options"))),
    b"Z": Kind("ready_for_query", (Part("status", 1, C.FLAGS),)),
    b"T": Kind("row_description", _list("columns", *_COLUMN)),
    b"D": Kind("data_row", _values("column"), lazy=True),
    b"C": Kind("command_complete", (Part("tag", b"\0"),)),
    b"E": Kind("error_response", _REPORT),
    b"N": Kind("notice_response", _REPORT),
    b"A": Kind(
        "notification_response",
        (number("process", 4), Part("channel", b"\0"), Part("payload", b"\0")),
    ),
    b"t": Kind("parameter_description", _TYPES),
    b"1": Kind("parse_complete"),
    b"2": Kind("bind_complete"),
    b"3": Kind("close_complete"),
    b"I": Kind("empty_query_response"),
    b"n": Kind("no_data"),
    b"s": Kind("portal_suspended"),
    b"V": Kind(
        "function_call_response",
        (number("value.length", 4, C.LENGTH), Part("value", "value.length")),
    ),
    **dict.fromkeys((b"G", b"H", b"W"), _COPY),
    **_BOTH,
}

_REQUESTS: dict[bytes, Kind | Kinds | Expected] = {
    b"Q": Kind("query", (Part("sql", -1),)),  # up to the zero byte at its end
    b"P": Kind("parse", (Part("statement", b"\0"), Part("sql", b"\0"), *_TYPES)),
    b"B": Kind(
        "bind",
        (
            Part("portal", b"\0"),
            Part("statement", b"\0"),
            *_FORMATS,
            *_values("param"),
            *_list("results", number("result{}", 2, C.FLAGS)),
        ),
    ),
    b"D": Kind("describe", _TARGET),
    b"C": Kind("close", _TARGET),
    b"E": Kind("execute", (Part("portal", b"\0"), number("rows", 4))),
    b"S": Kind("sync"),
    b"H": Kind("flush"),
    b"X": Kind("terminate"),
    b"F": Kind(
        "function_call",
        (number("function", 4), *_FORMATS, *_values("param"), number("result", 2, C.FLAGS)),
    ),
    b"f": Kind("copy_fail", (Part("reason", b"\0"),)),
    b"p": Kind("password", (_SECRET,)),
    **_BOTH,
}


def _typed_frames(kinds: dict[bytes, Kind | Kinds | Expected]) -> Frames:
    return Frames(length_at=1, length_adds=1, largest=1 << 30, parts=_HEADER, kinds=Kinds(0, kinds))


_DOWN = _typed_frames(_REPLIES)
# https://www.postgresql.org/docs/current/protocol-flow.html, "GSSAPI Session Encryption"
_SEALED = Frames(
    largest=16_384,
    parts=(number("length", 4, C.LENGTH), Part("fragment")),
    kinds=Kind("application_data"),
)


def _encryption(accepted: bytes, then: Frames) -> Frames:
    """Return the one byte that answers a request for encryption.

    An old server sends an error instead.
    """
    return Frames(
        first=accepted + b"N",
        length_size=0,
        length_adds=1,
        parts=(Part("answer", 1, C.FLAGS),),
        kinds=Kinds(
            0, {accepted: Kind("encryption_accepted", then=then)}, other=Kind("encryption_refused")
        ),
        otherwise=_DOWN,
    )


_UP = Frames(  # the first packet has no type, so it begins with a zero of its length
    first=b"\0",
    length_adds=0,
    largest=10_000,  # MAX_STARTUP_PACKET_LENGTH in PostgreSQL's source
    parts=(number("length", 4, C.LENGTH),),
    kinds=Kinds(
        4,
        {
            b"\x00\x03": Kind("startup", (number("version", 4, C.PROTOCOL), _OPTIONS)),
            b"\x04\xd2": Kinds(
                6,
                {
                    b"\x16\x2e": Kind("cancel_request", (_CODE, *_KEY)),
                    b"\x16\x2f": Kind("ssl_request", (_CODE,), answer=_encryption(b"S", RECORDS)),
                    b"\x16\x30": Kind(
                        "gssenc_request", (_CODE,), answer=_encryption(b"G", _SEALED)
                    ),
                },
            ),
        },
    ),
    otherwise=_typed_frames(_REQUESTS),
)


class _Columns(msgspec.Struct, frozen=True):
    """A `row_description`: the names of a row's fields, and the types and formats as sent."""

    names: tuple[str, ...] = ()
    types: bytes = b""
    formats: bytes = b""


class _Statement(msgspec.Struct):
    """A statement without its details, and its parameters and columns as far as they are known."""

    identity: str | None = None
    main_identity: str = ""
    sql: bytes = b""
    parameter_types: bytes = b""
    columns: _Columns = _Columns()
    replication: Replication | None = None
    earlier_columns: _Columns = _Columns()
    """The columns of an earlier statement with the same text, in case this one is not described."""

    def name(self, message: Message, fields: Iterable[Field]) -> Message:
        """Return the message with this statement's names, and these fields."""
        return msgspec.structs.replace(
            message, identity=self.identity, main_identity=self.main_identity, layout=fields
        )


_READY = frozenset({"ready_for_query"})
_ENDS = {
    "query": _READY,
    "sync": _READY,
    "function_call": _READY,
    "parse": frozenset({"parse_complete"}),
    "bind": frozenset({"bind_complete"}),
    "describe": frozenset({"row_description", "no_data"}),
    "execute": frozenset({"command_complete", "empty_query_response", "portal_suspended"}),
    "close": frozenset({"close_complete"}),
}
"""The kinds of messages that end the answer to each request."""

_DATA_ENDS = frozenset({"copy_done", "copy_fail"})
_COMPLETE = frozenset(
    {"command_complete", "empty_query_response", "function_call_response", "error_response"}
)


class _Request(msgspec.Struct, frozen=True):
    """A request that waits for its answer, or the end of the data that a client copies."""

    kind: str
    statement: _Statement
    replaced: tuple[tuple[bytes, bytes], _Statement] | None = None
    """A prepared statement of the same name, which stays if this one is refused."""
    formats: bytes | None = None
    """The formats of the result, if a `bind` chose them."""


class _Session:
    """Matches each message to its statement, since the server answers requests in order."""

    def __init__(self) -> None:
        self.known: Recent[tuple[bytes, bytes], _Statement] = Recent(2 * MAX_STATEMENTS)
        """Statements (`S`) and portals (`P`) by name."""
        self.formats: Recent[bytes, bytes | None] = Recent(MAX_STATEMENTS)
        """The formats of each portal's result. They may differ for one statement, as in JDBC."""
        self.by_text: Recent[bytes, _Statement] = Recent(MAX_TEXTS)
        self.last = _Statement()
        self.waiting: Pending[_Request] = Pending()
        self.copies = ""  # who sends copied data: the `client`, the `server`, or nobody
        self.completed = (
            ""  # the last message that completed or failed a statement since the server was ready
        )

    def expect(self, *_: object) -> str:
        """Return what `copy_data` holds."""
        replication = self.waiting[0].statement.replication if self.waiting else None
        return replication.copied if replication is not None else "data"

    def name(self, message: Message, text: Callable[..., bytes]) -> Message:
        """Name the message after its statement, and the values of a row after their columns."""
        kind = message.kind
        if kind in _ASKING or (kind in _COPYING and self.copies != "server"):
            return self._name_request(message, text)
        if kind == "startup":
            self.completed = kind
            self.waiting.add(_Request("query", _Statement("STARTUP")))
        while (
            self.waiting and self.waiting[0].kind in _DATA_ENDS
        ):  # of a copy that had failed already
            self.waiting.popleft()
        if not self.waiting or kind in ("terminate", "notification_response"):
            return msgspec.structs.replace(message, unnamed=self.waiting.lost)
        statement = self.waiting[0].statement
        if kind == "copy_data" and statement.replication is not None:
            return statement.replication.name(message, text)
        fields = message.layout
        if kind == "data_row":
            formats = self.waiting[0].formats
            if statement.earlier_columns.names and not statement.columns.names:
                fields = _undescribed_row(message, statement.earlier_columns, formats or b"")
            else:
                fields = _row(message, statement.columns, formats)
        elif kind == "row_description":
            statement.columns = _read_columns(message, text)
        elif kind == "parameter_description":
            statement.parameter_types = _read_list(message, "types", 4, text) or b""
        self._note_answer(text(message.fields[0]) if kind == "copy_response" else b"", kind)
        return statement.name(message, fields)

    def _name_request(self, message: Message, text: Callable[..., bytes]) -> Message:
        kind = message.kind
        words = {field.name: text(field) for field in message.fields if field.name in _WORDS}
        fields = message.layout
        if kind == "parse":
            types = _read_list(message, "types", 4, text)
            sql = message.field("sql")
            prepared = b"" if sql is None else text(sql, MAX_PREPARED)
            self.last = self._ask(kind, words)
            self._prepare(self.last, prepared, types or b"")
        elif kind == "bind":
            formats = _read_list(message, "formats", 2, text)
            self.formats[words.get("portal", b"")] = _read_list(message, "results", 2, text)
            self.last = self._ask(kind, words)
            fields = _bound(message, self.last.sql, self.last.parameter_types, formats or b"")
        else:
            self.last = self._ask(kind, words)
        return self.last.name(message, fields)

    def _prepare(self, statement: _Statement, sql: bytes, types: bytes) -> None:
        """Give a statement its text and types, or the types that the same text had before.

        Without its cache, as behind PgBouncer, asyncpg prepares each statement twice,
        and only has the first one described.
        """
        statement.sql = sql
        statement.parameter_types = types
        earlier = self.by_text.get(sql)
        if earlier is not None and types in (b"", earlier.parameter_types):
            statement.parameter_types = earlier.parameter_types
            is_described = bool(earlier.columns.names)
            statement.earlier_columns = earlier.columns if is_described else earlier.earlier_columns
        if len(sql) < MAX_PREPARED:
            self.by_text[sql] = statement

    def _ask(self, kind: str, words: dict[str, bytes]) -> _Statement:
        """Return the statement that a request refers to."""
        if kind in {"query", "parse"}:
            sql = words.get("sql", b"")
            identity = "WITH ... FROM pg_type" if sql.startswith(_TYPE_SEARCH) else abridge(sql)
            statement = _Statement(identity, abridge_main(sql))
            if statement.identity == "START_REPLICATION ...":
                statement.replication = Replication(sql)
        elif kind in {"describe", "close"}:
            statement = self._find(words.get("what", b""), words.get("name", b""))
        elif kind == "bind":
            statement = self._find(b"S", words.get("statement", b""))
        else:
            statement = (
                self._find(b"P", words.get("portal", b"")) if kind == "execute" else self.last
            )
        replaced = None
        if kind == "parse":
            key = b"S", words.get("statement", b"")
            replaced = (key, self.known[key]) if key[1] and key in self.known else None
            self.known[key] = statement
        elif kind == "bind":
            self.known[b"P", words.get("portal", b"")] = statement
        if kind in _DATA_ENDS and self.copies == "client":
            self.copies = ""
        elif kind in _DATA_ENDS or (
            kind in _ENDS and not (kind == "sync" and self.copies == "client")
        ):
            formats = self.formats.get(words.get("portal", b"")) if kind == "execute" else None
            self.waiting.add(_Request(kind, statement, replaced, formats))
        return statement

    def _find(self, what: bytes, name: bytes) -> _Statement:
        return self.known.get((what, name)) or _Statement()

    def _note_answer(self, type_: bytes, kind: str) -> None:
        """Remove the requests that this message completes."""
        if type_ == b"G":
            self._copy_in()
        elif type_:
            self.copies = "server"
        elif kind in _COMPLETE:
            self.copies = ""
            self.completed = kind
        if kind in _READY:
            self._ready()
        elif kind in _ENDS.get(self.waiting[0].kind, ()):
            self.waiting.popleft()

    def _ready(self) -> None:
        """Remove the request that the server has finished.

        After an error, the server skips everything up to the next `sync`.
        """
        kind = self.waiting[0].kind
        if kind == "sync" or (self.completed and _ENDS.get(kind) is _READY):
            self.waiting.popleft()
        elif self.completed == "error_response":
            skipped = []
            while self.waiting and (request := self.waiting.popleft()).kind != "sync":
                skipped.append(request)
            for request in reversed(skipped):
                if (
                    request.replaced is not None
                    and self.known.get(request.replaced[0]) is request.statement
                ):
                    self.known[request.replaced[0]] = request.replaced[1]
        self.completed = ""

    def _copy_in(self) -> None:
        """Forget each `sync` sent before the end of the data, since the server ignores it."""
        requests = [*self.waiting]
        end = next((at for at, request in enumerate(requests) if request.kind in _DATA_ENDS), None)
        self.copies = "client" if end is None else ""
        self.waiting.clear()
        self.waiting += [
            one
            for at, one in enumerate(requests)
            if one.kind != "sync" or (end is not None and at > end)
        ]


def _read_list(message: Message, name: str, size: int, text: Callable[..., bytes]) -> bytes | None:
    """Return the items, of `size` bytes each, that follow the count called `name`."""
    for field in message.fields:
        if field.name == name:
            start = field.at + 2
            length = min(size * int.from_bytes(text(field)), (message.size or 0) - start)
            return text(Field(name, start, length)) if length else b""
    return None


def _read_columns(message: Message, text: Callable[..., bytes]) -> _Columns:
    fields = message.fields[len(_HEADER) + 1 :]
    step = len(_COLUMN)
    names = tuple([text(field) for field in fields[::step]])
    types = b"".join([text(field) for field in fields[3::step]])
    formats = b"".join([text(field) for field in fields[6::step]])
    return _Columns(name_columns(names), types, formats)


def _bound(message: Message, sql: bytes, types: bytes, formats: bytes) -> Iterator[Field]:
    """Yield the fields of a `bind` with the columns and encodings of its parameters, on demand."""
    names = name_parameters(sql, standard=True)
    yield from label_values(message.fields, add_cast_types(types, sql), formats, names)


def _row(message: Message, columns: _Columns, formats: bytes | None) -> Iterator[Field]:
    """Yield the fields of a row with the names and encodings of their columns, on demand."""
    fields = rename_fields(message.fields, len(_HEADER) + 1, columns.names)
    formats = columns.formats if formats is None else formats
    yield from label_values(fields, columns.types, formats) if any(formats) else fields


def _undescribed_row(message: Message, columns: _Columns, formats: bytes) -> Iterator[Field]:
    """Yield the fields of a row with labels, on demand. Flip ids know them by their numbers."""
    names = {
        f"column{number}": name.removeprefix("column.")
        for number, name in enumerate(columns.names[1::2], 1)
    }
    yield from label_values(message.fields, columns.types, formats, names)


_ASKING = frozenset({*_ENDS, "flush"})
_COPYING = frozenset({"copy_data", *_DATA_ENDS})
_WORDS = frozenset({"sql", "statement", "portal", "what", "name"})
_TYPE_SEARCH = b"WITH RECURSIVE typeinfo_tree("
"""How asyncpg begins to look up types.

Only nested queries name the catalogue, and `abridge` leaves those out.
"""


# -- what the messages mean ------------------------------------------------------------------------

_CATALOGUE = re.compile(r"\b(?:pg_(?!notify\b)|information_schema\b)", re.IGNORECASE)
_SETTING = re.compile(rb"\bset_config\(\s*'search_path'|\bpg_is_in_recovery\(", re.IGNORECASE)
"""Matches the statements with which a restore begins."""


def _is_setup(message: WholeMessage) -> bool:
    """Return whether a message explores the server or has the effect of SET.

    Drivers explore the server to look up types.
    """
    asks = message.kind in ("query", "parse") and _SETTING.search(message.data, 0, 200)
    return bool(asks or _CATALOGUE.search(message.identity))


def _error(message: WholeMessage) -> str:
    """Return the SQLSTATE of an error."""
    code = _SQLSTATE.search(message.data) if message.kind == "error_response" else None
    return code[1].decode() if code is not None else ""


_SQLSTATE = re.compile(rb"\0C([0-9A-Z]{5})\0")

_SETUP = (
    "STARTUP SET SHOW KEEPALIVE STATUS FEEDBACK gssenc_request encryption_accepted "
    "encryption_refused terminate"
)
WIRE = Framed(
    "postgres",
    _UP,
    down=_DOWN,
    opening=rb"\x00\x00..(\x00\x03\x00.[a-z_]|\x04\xd2\x16[\x2e-\x30])",
    setup={*_SETUP.split(), *TLS_SETUP},
    session=_Session,
    identity="SELECT ... FROM account",
    renamed={
        "column{}": "column.NAME",
        "column{}.length": "column.NAME.length",
        "rows": (
            "column.NAME",
            "column.NAME.length",
            "columnN",
            "old.NAME",
            "old.NAME.length",
            "oldN",
        ),
    },
    about=ProtocolInfo(
        values=data_in_postgres,
        error=_error,
        is_setup=_is_setup,
        opaque=OPAQUE,
        unread=unread_in_postgres,
        schemes={"postgres": 5432, "postgresql": 5432},
        usual=("query", "data_row"),
        state="straybit.state.sources:postgres_state",
        readable=(
            "add sslmode=disable to the database's URL, or set PGSSLMODE=disable (not for JDBC)"
        ),
        remedy="PostgreSQL has no checksum on the wire: connect with sslmode=require",
    ),
)
