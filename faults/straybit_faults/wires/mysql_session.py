"""Which packets of MySQL answer which command, and the names of their values; see `mysql`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence

from straybit_faults.wire import Direction, Field, Message
from straybit_faults.wires.framed import Expected
from straybit_faults.wires.mysql_binary import UNSIGNED, Column, params_in, values_in_row
from straybit_faults.wires.pending import Pending
from straybit_faults.wires.recent import Recent
from straybit_faults.wires.sql import abridged, renamed, titles

HEAD = 2
"""Number of fields in front of a packet's content."""

MAX_STATEMENTS = 1_024
"""Maximum number of prepared statements remembered for each connection."""

MAX_PIPELINED = 65_536
"""Maximum number of commands without an answer; beyond that, answers cannot be read."""

LONGEST = 0xFFFFFF + 4
"""Size of the longest packet. Only rows can be that long."""

_COMPRESS, _UNSIGNED, _MORE_RESULTS, _CURSOR = 0x20, 0x20, 0x08, 0x40  # flags of a login, a column and a status


class _Statement:
    """A statement without its details, and the names and types of its parameters and of its columns."""

    def __init__(self, identity: str) -> None:
        self.identity = identity
        self.params: Sequence[Column] = ()
        self.columns: list[tuple[bytes, int]] = []


class MysqlSession:
    """Matches each answer to its command, since the server answers in order."""

    direction = Direction.UP

    def __init__(self) -> None:
        self.known: Recent[bytes, _Statement] = Recent(MAX_STATEMENTS)
        self.waiting: Pending[tuple[str, _Statement]] = Pending(MAX_PIPELINED)
        self.waiting.add(("login", _Statement("LOGIN")))
        self.last = self.waiting[0][1]
        self.has_begun = False  # whether the client has sent a command
        self.definitions = 0  # number of descriptions of columns that are still to come
        self.rows = -1  # number of rows since then, and of the end in front of them; -1 outside of a result

    def expect(self, _: Expected, first: int, size: int) -> str:
        """Return the kind of a packet of `size` bytes whose content begins with the byte `first`."""
        if self.direction is Direction.UP:
            return "data" if self.has_begun else "login"
        if self.waiting.lost:
            raise ValueError(self.waiting.lost)
        command = self.waiting[0][0] if self.waiting else ""
        kind = {0: "prepared" if command == "prepare" else "ok", 0xFB: "wants_file"}.get(first, "columns")
        if command in ("login", "change_user") and first:
            kind = "greeting" if first == 10 else "authentication"
        elif first == 0xFE and size == 9:
            kind = "end"
        elif self.definitions or command == "field_list":
            kind = "column"
        elif self.rows >= 0 or command == "fetch":
            kind = "ok" if first == 0xFE and size < LONGEST else "row" if command == "query" else "binary_row"
        elif command == "statistics":
            kind = "text"
        return "error" if first == 0xFF else kind

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        """Name a message after its statement, and its values after their columns."""
        kind, fields = message.kind, message.fields
        if fields[0].name == "type":  # a record of TLS
            return message
        words = defaultdict(bytes, {field.name: text(field) for field in fields if field.name in _WORDS})
        statement = self._answer(kind, words) if self.direction is Direction.DOWN else self._ask(kind, words)
        names = titles(tuple([name for name, _ in statement.columns])) if kind.endswith("row") else ()
        if kind == "row":
            fields = renamed(fields, HEAD, names)
        elif kind == "binary_row":
            columns = [(name, type_) for name, (_, type_) in zip(names[1::2], statement.columns, strict=True)]
            fields = (*fields[:-1], *values_in_row(words["values"], fields[-1].at, columns))
        elif kind == "execute" and statement.params:
            statement.params, found = params_in(words["values"], fields[-1].at, statement.params)
            fields = (*fields[:-1], *found)
        return Message(kind, message.size, fields, statement.identity, error=message.error)

    def _ask(self, kind: str, words: defaultdict[str, bytes]) -> _Statement:
        """Return the statement that a command refers to."""
        if kind in ("login", "ssl_request", "data"):
            if _integer(words["flags"]) & _COMPRESS and not self.has_begun:
                self.waiting.lose("the connection is compressed: connect without compression")
                raise ValueError(self.waiting.lost)
            return self.last
        self.has_begun = True
        name = abridged(words["sql"].replace(rb"\'", b"")) if "sql" in words else kind.upper()
        statement = self.known.get(words["statement"]) or _Statement(name)
        if kind not in ("quit", "close", "send_long_data"):  # have no answer
            self.waiting.add((kind, statement))
        return statement

    def _answer(self, kind: str, words: defaultdict[str, bytes]) -> _Statement:
        """Return the statement that is answered, and remove it if its answer is complete."""
        command, statement = self.waiting[0] if self.waiting and not self.definitions else ("", self.last)
        self.last = statement
        status = _integer(words["status"])
        if kind == "columns":
            self.definitions, self.rows, statement.columns = _integer(words["columns"]), 0, []
        elif kind == "column":
            self.definitions -= self.definitions > 0
            sign = UNSIGNED if _integer(words["flags"]) & _UNSIGNED else 0
            statement.columns.append((words["name"], _integer(words["type"]) + sign))
        elif kind == "prepared":
            self.known[words["statement"]] = statement
            statement.params = [("", 0)] * _integer(words["params"])
            self.definitions = len(statement.params) + _integer(words["columns"])
            self.waiting.popleft()
        elif kind.endswith("row") or (kind == "end" and not self.rows and not status & _CURSOR):
            self.rows += 1
        elif kind in ("ok", "error", "text") or (kind == "end" and (self.rows >= 0 or command in _ENDED)):
            self.definitions, self.rows = 0, -1
            if self.waiting and not status & _MORE_RESULTS:
                self.waiting.popleft()
        return statement


_ENDED = ("field_list", "fetch", "set_option", "debug")  # commands whose answer ends with `end`, but has no `columns`
_WORDS = frozenset({"sql", "statement", "params", "values", "columns", "name", "type", "flags", "status"})


def _integer(data: bytes) -> int:
    return int.from_bytes(data, "little")
