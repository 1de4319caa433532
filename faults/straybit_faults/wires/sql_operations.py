"""What an SQL statement does.

A server's reply cannot prove a read: PostgreSQL tags `SELECT charge(1999)` as `SELECT 1`.
So a query is a read only if its whole text is known, and it calls no function that may write.
Functions behind a view or an operator are not seen.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import islice

from straybit_faults.about import WholeMessage
from straybit_faults.operation import OperationKind, WireOperation
from straybit_faults.wire import Direction
from straybit_faults.wires.sql import MAX_PREPARED
from straybit_faults.wires.sql_functions import READING_FUNCTIONS, SYNTAX
from straybit_faults.wires.sql_names import keywords_and_names, split_into_words, without_literals

_UNKNOWN = WireOperation()
_WRITE = WireOperation(OperationKind.WRITE)
_UPDATE = WireOperation(OperationKind.WRITE, replaces=True)
_DELETE = WireOperation(OperationKind.WRITE, removes=True)
_NOTIFY = WireOperation(OperationKind.PUBLISH)
_UNPROVEN_READ = WireOperation(looks_like_read=True)
_COMMIT = WireOperation(OperationKind.COMMIT)
_ROLLBACK = WireOperation(OperationKind.ROLLBACK)
_READ = WireOperation(OperationKind.READ)
_BEGIN = WireOperation(OperationKind.BEGIN)
_SETUP = WireOperation(OperationKind.SETUP)

_PRECEDENCE = (
    _WRITE,
    _UPDATE,
    _DELETE,
    _UNKNOWN,
    _UNPROVEN_READ,
    _NOTIFY,
    _COMMIT,
    _ROLLBACK,
    _READ,
    _BEGIN,
    _SETUP,
)
"""A message with several statements has the first of these operations that any of them has."""

_BY_VERB = {
    **dict.fromkeys(("INSERT", "REPLACE", "MERGE"), _WRITE),
    **dict.fromkeys(("DELETE", "TRUNCATE"), _DELETE),
    "UPDATE": _UPDATE,
    "NOTIFY": _NOTIFY,
    "SHOW": _READ,
    "BEGIN": _BEGIN,
    **dict.fromkeys(("COMMIT", "END"), _COMMIT),
    **dict.fromkeys(("ROLLBACK", "ABORT"), _ROLLBACK),
    **dict.fromkeys(("SAVEPOINT", "RELEASE", "DEALLOCATE", "DISCARD", "SET", "RESET"), _SETUP),
}
_QUERY_VERBS = frozenset({"SELECT", "WITH", "VALUES", "TABLE", "EXPLAIN"})
_WRITING_WORDS = frozenset({"INSERT", "UPDATE", "DELETE", "MERGE", "INTO", "EXECUTE", "CREATE"})


def sql_operation(message: WholeMessage, *, standard: bool = False) -> WireOperation:
    """Return the operation of a request. For `standard`, see `sql_names`."""
    if message.direction is Direction.DOWN:
        return _UNKNOWN
    sql, is_complete = _statement_of(message)
    return _operation_of_text(sql, standard=standard, is_complete=is_complete)


def sql_words(message: WholeMessage, *, standard: bool = False) -> frozenset[bytes]:
    """Return the keywords and names in the statement of a request."""
    sql, _ = _statement_of(message)
    return keywords_and_names(sql[:MAX_PREPARED], standard=standard)


def sql_text(message: WholeMessage, *, standard: bool = False) -> str:
    """Return the statement of a request, without its data."""
    sql, _ = _statement_of(message)
    return without_literals(sql[:MAX_PREPARED], standard=standard).decode(errors="replace")


@lru_cache(maxsize=256)
def _operation_of_text(sql: bytes, *, standard: bool, is_complete: bool) -> WireOperation:
    operations = [_operation_of(words) for words in split_into_words(sql, standard=standard)]
    has_hidden_code = not standard and (b"/*!" in sql or b"/*M!" in sql)  # MySQL runs these
    if has_hidden_code or not is_complete:
        operations.append(_UNPROVEN_READ)
    return min(operations, key=_PRECEDENCE.index)


def _statement_of(message: WholeMessage) -> tuple[bytes, bool]:
    """Return the text of the statement that a request belongs to, and whether it is complete."""
    if sql := message.content_of("sql"):
        return sql, message.is_complete
    if message.statement:
        return message.statement, len(message.statement) < MAX_PREPARED
    return message.identity.encode(), True


def _operation_of(words: Iterator[str]) -> WireOperation:
    """Return the operation of one statement. Only a query is read to its end."""
    head = list(islice(words, 3))
    match head:
        case [] | ["ROLLBACK", "TO", *_] | ["ROLLBACK", _, "TO"]:  # the transaction goes on
            return _SETUP
        case ["COMMIT" | "ROLLBACK", "PREPARED", *_] | ["BEGIN", "NOT", "ATOMIC"]:
            return _UNKNOWN
        case ["START", "TRANSACTION", *_]:
            return _BEGIN
        case [verb, *_] if verb in _QUERY_VERBS:
            return _query_operation([*head, *words])
    return _BY_VERB.get(head[0], _UNKNOWN)


def _query_operation(words: Sequence[str]) -> WireOperation:
    functions = set()
    for index in range(1, len(words)):
        previous, word = words[index - 1], words[index]
        is_lock = previous in ("FOR", "KEY")  # FOR UPDATE, FOR NO KEY UPDATE
        if word in _WRITING_WORDS and not is_lock and previous != ".":
            return _UNKNOWN
        if word == "(":
            functions.add(_function_named_by(words[max(0, index - 3) : index]))
    unknown = functions - READING_FUNCTIONS - SYNTAX - {""}
    if unknown == {"PG_NOTIFY"}:
        return _NOTIFY
    return _UNPROVEN_READ if unknown else _READ


def _function_named_by(words: Sequence[str]) -> str:
    """Return the function that the words before a parenthesis name, or an empty string."""
    match words:
        case [*_, "AS" | "::" | "WITH" | "RECURSIVE", _]:  # a type, or a table with its columns
            return ""
        case [schema, ".", name] if schema != "PG_CATALOG":
            return f"{schema}.{name}"
    name = words[-1]
    is_name = name[0].isalpha() or name[0] in '_"`' or not name.isascii()
    return name if is_name else ""
