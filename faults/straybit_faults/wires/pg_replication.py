"""PostgreSQL's replication messages, physical and logical, for the wire `postgres`.

After START_REPLICATION, every message is a `copy_data`. Its identity says what is in it:
`WAL` (a piece of the log) for a replica,
and `BEGIN`, `RELATION shop.account`, `INSERT INTO shop.account`, ... for a
subscriber. How many there are of `KEEPALIVE`, `STATUS` and `FEEDBACK` depends on time.
The values of a row are called `column.NAME`,
and those that say which row to change or delete `old.NAME`.
See https://www.postgresql.org/docs/current/protocol-replication.html
and protocol-logicalrep-message-formats.html.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence

import msgspec

from straybit_faults.wire import Field, Message
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.bounded import Recent
from straybit_faults.wires.framed import MAX_CONTENT, Kind, Kinds, Part, Repeat, number
from straybit_faults.wires.sql import name_columns


def _eight(*names: str) -> list[Part]:
    """Return numbers of eight bytes: positions in the log, or times in microseconds since 2000."""
    return [number(name, 8, C.PROTOCOL) for name in names]


def _copied(*parts: Part | Repeat) -> Kind:
    return Kind("copy_data", (Part("data"), Part("what", 1, C.TYPE, at=5), *parts))


_XID, _TABLE = number("transaction", 4, C.PROTOCOL), number("relation", 4, C.TYPE)
_FLAGS, _WANTS_REPLY = Part("flags", 1, C.FLAGS), Part("wants_reply", 1, C.FLAGS)
_CHANGE = Part("change", 1, C.TYPE)
_REST, _ROWS = Part("rest", cls=C.PROTOCOL), Part("rows")
_NAMES = Part("schema", b"\0", C.TYPE), Part("table", b"\0", C.TYPE)
_COLUMN = (Part("flags{}", 1, C.FLAGS), Part("name{}", b"\0", C.TYPE), Part("type{}", 8, C.TYPE))
_WAL = _eight("wal_start", "wal_end", "sent_at")

_FRAME: dict[bytes, tuple[Part | Repeat, ...]] = {
    b"B": (*_eight("final_lsn", "committed_at"), _XID),
    b"C": (_FLAGS, *_eight("commit_lsn", "end_lsn", "committed_at")),
}
_CHANGES: dict[bytes, tuple[Part | Repeat, ...]] = {
    b"R": (
        _TABLE,
        *_NAMES,
        Part("key", 1, C.FLAGS),
        number("columns", 2, C.LENGTH),
        Repeat("columns", _COLUMN),
    ),
    **dict.fromkeys((b"I", b"U", b"D"), (_TABLE, _ROWS)),
    b"T": (number("relations", 4, C.LENGTH), _FLAGS, _TABLE, _REST),
}
"""Changes begin with the number of their transaction if they are sent before it has ended."""


def _messages(wal: Kind | Kinds) -> Kinds:
    keepalive = _copied(*_eight("wal_end", "sent_at"), _WANTS_REPLY)
    status = _copied(*_eight("written_lsn", "flushed_lsn", "applied_lsn", "sent_at"), _WANTS_REPLY)
    return Kinds(5, {b"w": wal, b"k": keepalive, b"r": status}, other=_copied(_REST))


def _changes(*transaction: Part) -> Kinds:
    changes = {tag: _copied(*_WAL, _CHANGE, *parts) for tag, parts in _FRAME.items()}
    changes |= {
        tag: _copied(*_WAL, _CHANGE, *transaction, *parts) for tag, parts in _CHANGES.items()
    }
    return _messages(Kinds(30, {**changes}, other=_copied(*_WAL, _CHANGE, _REST)))


COPIED: dict[str, Kind | Kinds] = {
    "data": Kind("copy_data", (Part("data"),)),
    "wal": _messages(_copied(*_WAL, Part("wal"))),
    "changes": _changes(),
    "streamed": _changes(_XID),
}
"""What `copy_data` can hold."""

_HEAD = 2
"""Number of fields in front of `data`, which contains all others."""

_WHAT = {b"k": "KEEPALIVE", b"r": "STATUS", b"h": "FEEDBACK", b"w": "WAL"}
_VERBS = {
    **{
        b"B": "BEGIN",
        b"C": "COMMIT",
        b"R": "RELATION",
        b"I": "INSERT INTO",
        b"U": "UPDATE",
        b"D": "DELETE FROM",
    },
    **{
        b"T": "TRUNCATE",
        b"Y": "TYPE",
        b"O": "ORIGIN",
        b"M": "MESSAGE",
        b"S": "STREAM START",
        b"E": "STREAM STOP",
    },
    **{
        b"c": "STREAM COMMIT",
        b"A": "STREAM ABORT",
        b"b": "BEGIN PREPARE",
        b"P": "PREPARE",
        b"K": "COMMIT PREPARED",
    },
    **{b"r": "ROLLBACK PREPARED", b"p": "STREAM PREPARE"},
}
_WORDS = frozenset({"what", "change", "relation", "schema", "table"})
_LOGICAL = re.compile(rb"\bLOGICAL\b.*\bproto_version\b", re.DOTALL)
"""Matches a START_REPLICATION for pgoutput; other plugins have no `proto_version`."""


class Replication:
    """Names what is sent after a START_REPLICATION, by the tables that were described before."""

    def __init__(self, sql: bytes) -> None:
        self.copied = "changes" if _LOGICAL.search(sql) else "wal"
        self.tables: Recent[bytes, tuple[str, tuple[str, ...]]] = Recent()

    def name(self, message: Message, text: Callable[..., bytes]) -> Message:
        """Return the message with its identity, and its values by the names of their columns."""
        head, data, fields = (
            message.fields[:_HEAD],
            message.fields[_HEAD],
            message.fields[_HEAD + 1 :],
        )
        words = {field.name: text(field) for field in fields if field.name in _WORDS}
        change, relation = words.get("change", b""), words.get("relation", b"")
        rows = text(fields[-1], MAX_CONTENT) if fields[-1].name == "rows" else b""
        if change == b"R":
            columns = name_columns(
                tuple([text(field) for field in fields if field.name.startswith("name")])
            )
            table = (words["schema"] + b"." + words["table"]).decode(errors="replace")
            self.tables[relation] = table, columns
        elif change in (b"S", b"E"):
            self.copied = "streamed" if change == b"S" else "changes"
        table, columns = self.tables.get(relation, ("", ()))
        verb = _VERBS.get(change, "CHANGE") if change else _WHAT.get(words["what"], "DATA")
        if rows:
            fields = (*fields[:-1], *_values(rows, fields[-1], columns))
        whole = data.with_class(C.PROTOCOL)
        return msgspec.structs.replace(
            message, identity=f"{verb} {table}".rstrip(), layout=(*head, whole, *fields)
        )


def _values(data: bytes, rows: Field, names: Sequence[str]) -> Iterator[Field]:
    """Yield the values of one or two rows: what identifies the old row, then the new row."""
    at = 0
    while at + 3 <= len(data):
        owner, count, at = (
            "column" if data[at] == ord("N") else "old",
            int.from_bytes(data[at + 1 : at + 3]),
            at + 3,
        )
        for number_ in range(count):
            is_there, at = (
                data[at : at + 1] in (b"t", b"b"),
                at + 1,
            )  # neither missing nor unchanged
            if is_there:
                length = int.from_bytes(data[at : at + 4])
                if at + 4 + length > (rows.length or 0):
                    return
                name = (
                    names[2 * number_ + 1]
                    if 2 * number_ + 1 < len(names)
                    else f"column{number_ + 1}"
                )
                name = owner + name.removeprefix("column")
                yield Field(f"{name}.length", rows.at + at, 4, C.LENGTH, number=True)
                yield Field(name, rows.at + at + 4, length)
                at += 4 + length
