"""Which messages of PostgreSQL belong to which statement, and their names; see `postgres`."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

import msgspec

from straybit_faults.wire import Field, Message
from straybit_faults.wires.bounded import Pending, Recent
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.pg_replication import Replication
from straybit_faults.wires.pg_values import (
    add_cast_types,
    label_values,
)
from straybit_faults.wires.sql import (
    MAX_PREPARED,
    abridge,
    abridge_main,
    name_columns,
    rename_fields,
)
from straybit_faults.wires.sql_names import name_parameters

MAX_STATEMENTS = 1_024
"""Maximum number of prepared statements remembered for each connection.

The same limit applies to portals.
"""

MAX_TEXTS = 128
"""Maximum number of statements whose types are remembered by their text for each connection."""

_ROW_HEAD = 3
"""Number of fields in front of the columns of a row or its description: type, length and count."""

_COLUMN_FIELDS = 7
"""Number of fields that describe one column."""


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
            message,
            identity=self.identity,
            main_identity=self.main_identity,
            statement=self.sql,
            layout=fields,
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


class PostgresSession(BaseSession):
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

    @property
    def is_replicating(self) -> bool:
        """Whether `copy_data` holds messages of replication, which differ in their identities."""
        return bool(self.waiting) and self.waiting[0].statement.replication is not None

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
    fields = message.fields[_ROW_HEAD:]
    step = _COLUMN_FIELDS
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
    fields = rename_fields(message.fields, _ROW_HEAD, columns.names)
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
