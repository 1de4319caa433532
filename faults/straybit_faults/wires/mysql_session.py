"""Which packets of MySQL answer which command, and the names of their values; see `mysql`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence

import msgspec

from straybit_faults.numbers import Form, read_number, size_of
from straybit_faults.wire import Direction, Field, FieldClass, Message
from straybit_faults.wires.bounded import Pending, Recent
from straybit_faults.wires.framed import Expected
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.sql import (
    MAX_PREPARED,
    abridge,
    abridge_main,
    name_columns,
    rename_fields,
)
from straybit_faults.wires.sql_names import name_parameters

HEAD = 2
"""Number of fields in front of a packet's content."""

MAX_STATEMENTS = 1_024
"""Maximum number of prepared statements remembered for each connection."""

LONGEST = 0xFFFFFF + 4
"""Size of the longest packet. Only rows can be that long."""

MAX_ATTRIBUTES = 65_536
"""Maximum number of bytes of query attributes in front of a statement."""

_COMPRESSED = (
    "the connection uses MySQL's compression: "
    "connect without compress=True, useCompression=true or --compress"
)

_COMPRESS, _ATTRIBUTES = (
    0x400_0020,
    0x800_0000,
)  # flags of a login: zlib or zstd, and query attributes
_IS_UNSIGNED, _MORE_RESULTS, _CURSOR = 0x20, 0x08, 0x40  # flags of a column and of a status

_LATEST = b"\xff" * 4
"""In MariaDB, the number of the statement that was prepared last."""


class _Statement:
    """A statement's short form, and the names and types of its parameters and columns."""

    def __init__(self, identity: str, main_identity: str = "") -> None:
        self.identity = identity
        self.main_identity = main_identity
        self.sql = b""
        self.params: Sequence[Column] = ()
        self.columns: list[tuple[bytes, int]] = []


class MysqlSession(BaseSession):
    """Matches each answer to its command, since the server answers in order."""

    def __init__(self) -> None:
        self.known: Recent[bytes, _Statement] = Recent(MAX_STATEMENTS)
        self.waiting: Pending[tuple[str, _Statement]] = Pending()
        self.last = _Statement("LOGIN")
        self.flags = -1  # what both sides support
        self.definitions = 0  # number of descriptions of columns that are still to come
        self.stage = ""  # how far the answer has come: `columns`, `rows` or `wants_file`

    def expect(self, _: Expected, first: int, size: int) -> str:
        """Return the kind of a packet.

        `first` is its number if the client sent it, and otherwise its first byte.
        """
        command = self.waiting[0][0] if self.waiting else "login"
        is_login = command in ("login", "change_user")
        if self.direction is Direction.UP:
            return (
                "login"
                if first in (1, 2) and not self.waiting  # 2 inside TLS
                else "authentication"
                if is_login
                else "data"
            )
        if self.waiting.lost:
            raise ValueError(self.waiting.lost)
        kind = {0: "prepared" if command == "prepare" else "ok", 0xFB: "wants_file"}.get(
            first, "columns"
        )
        if first == 0xFE and (size == 9 or (size < LONGEST and not is_login)):
            kind = "end" if size == 9 else "ok"
        elif self.definitions or command == "field_list":
            kind = "column"
        elif is_login and first:
            kind = "greeting" if first == 10 else "authentication"
        elif self.stage in ("columns", "rows") or command == "fetch":
            kind = "row" if command == "query" else "binary_row"
        elif command == "statistics":
            kind = "text"
        return "error" if first == 0xFF else kind

    def name(self, message: Message, text: Callable[..., bytes]) -> Message:
        """Name a message after its statement, and its values after their columns."""
        kind, fields = message.kind, message.fields
        if fields[0].name == "type":  # a record of TLS
            return message
        if (
            self.stage == "wants_file" and self.direction is Direction.UP
        ):  # no command, even if its number wraps to 0
            kind, fields = "data", (*fields[:HEAD], Field("data", 4, (message.size or 0) - 4))
        words = defaultdict(
            bytes, {field.name: text(field) for field in fields if field.name in _WORDS}
        )
        if kind == "query" and fields[-1].at == _SQL_AT and words["sql"][1:2] == b"\1":
            fields = _skip_attributes(fields, text(fields[-1], MAX_ATTRIBUTES))
            words["sql"] = text(fields[-1])
        elif kind == "prepare" and "sql" in words:
            words["prepared"] = text(fields[-1], MAX_PREPARED)
        statement = (
            self._answer(kind, words)
            if self.direction is Direction.DOWN
            else self._ask(kind, words)
        )
        names = (
            name_columns(tuple([name for name, _ in statement.columns]))
            if kind.endswith("row")
            else ()
        )
        if kind == "row":
            fields = rename_fields(fields, HEAD, names)
        elif kind == "binary_row":
            columns = [
                (name, type_)
                for name, (_, type_) in zip(names[1::2], statement.columns, strict=True)
            ]
            fields = (*fields[:-1], *values_in_row(words["values"], fields[-1].at, columns))
        elif kind == "execute" and statement.params:
            named = bool(self.flags & _ATTRIBUTES)
            statement.params, found = params_in(
                words["values"], fields[-1].at, statement.params, named
            )
            layout = _label_params(fields[:-1], found, statement.sql)
            return Message(kind, message.size, layout, statement.identity, statement=statement.sql)
        return Message(
            kind,
            message.size,
            fields,
            statement.identity,
            error=message.error,
            main_identity=statement.main_identity,
            statement=statement.sql,
        )

    def _ask(self, kind: str, words: defaultdict[str, bytes]) -> _Statement:
        """Return the statement that a command refers to."""
        if kind in ("ssl_request", "authentication", "data"):
            return self.waiting[-1][1] if self.waiting else self.last
        if kind == "login":
            self.flags &= _integer(words["flags"])
            if self.flags & _COMPRESS:
                self.waiting.lose(_COMPRESSED)
                raise ValueError(self.waiting.lost)
        sql = words.get("sql", b"").replace(rb"\'", b"")
        name = abridge(sql) if "sql" in words else kind.upper()
        statement = self.known.get(words["statement"]) or _Statement(name, abridge_main(sql))
        if kind == "prepare":
            statement.sql = words["prepared"]
            self.known[_LATEST] = statement
        elif kind == "close":
            self.known.pop(words["statement"], None)
        if kind not in ("quit", "close", "send_long_data"):  # have no answer
            self.waiting.add((kind, statement))
        return statement

    def _answer(self, kind: str, words: defaultdict[str, bytes]) -> _Statement:
        """Return the statement that is answered, and remove it if its answer is complete."""
        command, statement = (
            self.waiting[0] if self.waiting and not self.definitions else ("", self.last)
        )
        self.last = statement
        status = _integer(words["status"])
        if kind == "greeting":
            self.flags &= _integer(words["high_flags"]) << 16 | 0xFFFF
        elif kind == "columns":
            count = int(read_number(words["columns"], Form.LENENC) or 0)
            is_known = (
                words["described"] == b"\0"
            )  # MariaDB does not repeat descriptions that the client has
            self.definitions, statement.columns = (
                (0, statement.columns[-count:]) if is_known else (count, [])
            )
            self.stage = kind
        elif kind == "column":
            self.definitions -= self.definitions > 0
            sign = UNSIGNED if _integer(words["flags"]) & _IS_UNSIGNED else 0
            statement.columns.append((words["name"], _integer(words["type"]) + sign))
        elif kind == "prepared":
            self.known[words["statement"]] = statement
            statement.params = [("", 0)] * _integer(words["params"])
            self.definitions = len(statement.params) + _integer(words["columns"])
            self.waiting.popleft()
        elif kind == "wants_file":
            self.stage = kind
        elif kind.endswith("row") or (
            kind == "end" and self.stage == "columns" and not status & _CURSOR
        ):
            self.stage = "rows"
        elif kind in ("ok", "error", "text") or (
            kind == "end" and (self.stage or command in _ENDED)
        ):
            self.definitions, self.stage = 0, ""
            if self.waiting and not status & _MORE_RESULTS:
                self.waiting.popleft()
        return statement


_ENDED = (
    "field_list",
    "fetch",
    "set_option",
    "debug",
)  # commands whose answer ends with `end`, but has no `columns`
_WORDS = frozenset(
    {
        "sql",
        "statement",
        "params",
        "values",
        "columns",
        "described",
        "name",
        "type",
        "flags",
        "high_flags",
        "status",
    }
)


def _integer(data: bytes) -> int:
    return int.from_bytes(data, "little")


# -- values of prepared statements, which are sent in binary form ----------------------------------

# https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_binary_resultset.html

Column = tuple[str, int]
"""The name of a value, and its type with the flag `UNSIGNED`."""

UNSIGNED = 0x8000

_SIZES = {1: 1, 2: 2, 13: 2, 3: 4, 9: 4, 4: 4, 8: 8, 5: 8, 6: 0}
"""Sizes of numbers, by type; other values begin with their length."""

_FLOATS = frozenset({4, 5})
_TIMES = frozenset({7, 10, 11, 12})


def values_in_row(data: bytes, at: int, columns: Sequence[Column]) -> Iterator[Field]:
    """Yield the values of a row.

    `data` is at offset `at`, and begins with a bitmap of NULLs from bit 2 on.
    """
    start = (len(columns) + 9) // 8
    return _values(data, start, int.from_bytes(data[:start], "little") >> 2, at, columns)


def params_in(
    data: bytes, at: int, known: Sequence[Column], named: bool
) -> tuple[Sequence[Column], Iterator[Field]]:
    """Return the types of parameters, which a client only sends the first time, and the parameters.

    If they are `named`, their number comes first, each type has a name,
    and query attributes may follow them.
    """
    count, place = _length(data, 0) if named else (len(known), 0)
    types, start, missing = _read_types(data, count, place, named)
    if types is not None:
        known = types[: len(known)]
    return known, _values(data, start, missing, at, known)


def _read_types(
    data: bytes, count: int, place: int, named: bool
) -> tuple[list[Column] | None, int, int]:
    """Return the types at `place` if they are sent, where the values begin, and which are NULL."""
    start = place + (count + 7) // 8 + 1
    missing = int.from_bytes(data[place : start - 1], "little")
    if data[start - 1 : start] != b"\1":
        return None, start, missing
    types = []
    for number in range(1, count + 1):
        types.append((f"param{number}", int.from_bytes(data[start : start + 2], "little")))
        start = sum(_length(data, start + 2)) if named else start + 2
    return types, start, missing


def _label_params(head: Iterable[Field], params: Iterable[Field], sql: bytes) -> Iterator[Field]:
    """Yield the fields of an `execute` with the columns of its parameters, on demand."""
    yield from head
    names = name_parameters(sql, standard=False)
    for field in params:
        yield msgspec.structs.replace(field, label=names.get(field.name, ""))


_SQL_AT = 5
"""The offset of a query's text if nothing stands in front of it."""


def _skip_attributes(fields: Sequence[Field], data: bytes) -> tuple[Field, ...]:
    """Return the fields of a query whose last field, `data`, begins with query attributes.

    They are sent like named parameters, but their number is followed by the byte 1,
    which no statement has there. So they are found even if the login was not seen.
    """
    *head, rest = fields
    types, start, missing = _read_types(data, data[0], 2, named=True)
    sql_at = rest.at + start
    for value in _values(data, start, missing, rest.at, types or ()):
        sql_at = value.at + (value.length or 0)
    if sql_at > rest.at + len(data):
        raise ValueError(f"query attributes that do not end within {len(data)} bytes")
    sql = Field("sql", sql_at, rest.at + (rest.length or 0) - sql_at)
    return (*head, Field("attributes", rest.at, 2, FieldClass.FLAGS), sql)


def _length(data: bytes, place: int) -> tuple[int, int]:
    """Return the number at `place`, and where it ends."""
    end = place + size_of(Form.LENENC, data[place : place + 1])
    return int(read_number(data[place:end], Form.LENENC) or 0), end


def _values(
    data: bytes, place: int, missing: int, at: int, columns: Sequence[Column]
) -> Iterator[Field]:
    for number, (name, type_) in enumerate(columns):
        if missing >> number & 1 or place >= len(data):
            continue
        kind = type_ & 0xFF
        size = _SIZES.get(kind)
        if size is None:
            size, place = _length(data, place)
            yield Field(
                name, at + place, size, FieldClass.TYPE if kind in _TIMES else FieldClass.PAYLOAD
            )
        else:
            form = (
                Form.FLOAT if kind in _FLOATS else Form.INTEGER if type_ & UNSIGNED else Form.SIGNED
            )
            yield Field(name, at + place, size, form=form)
        place += size
