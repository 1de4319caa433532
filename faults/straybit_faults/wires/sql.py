"""Shared by the database wires: names of statements and columns, and the data in a statement."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache

import msgspec

from straybit_faults.about import COUNT, Value, WholeMessage, whole
from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.sql_names import (
    COMMENT,
    DATA_VERBS,
    ESCAPED_TEXT,
    STANDARD_TEXT,
    find_data_statements,
    name_literals,
)

MAX_PREPARED = 16_384
"""Number of bytes of a prepared statement that are kept to name its parameters."""

_DETAILS = re.compile(r"--[^\n]*|/\*.*?\*/|'(?:[^']|'')*'", re.DOTALL)
_NESTED = re.compile(r"\([^()]*\)")
_TABLE = re.compile(
    r"""\s*(UPDATE|COPY|TRUNCATE|TABLE|\w+\b.*?\b(?:FROM|INTO|TABLE))\s+(?:IF\s+(?:NOT\s+)?EXISTS\s+|ONLY\s+)?([\w."$]+)""",
    re.DOTALL | re.IGNORECASE,
)
_LIST = re.compile(r"\bFROM\s+unnest\b.{,100}?\bJOIN\s", re.IGNORECASE | re.DOTALL)
"""A list of ids with which a table is joined."""
_VARIABLE = re.compile(r"@@\w")
"""A variable of a MySQL server, which drivers ask for when they connect."""
_AFTER_PREAMBLE = re.compile(
    r"(?:\s*+(?:BEGIN(?!\s+NOT\b)|START|SAVEPOINT|RELEASE|COMMIT|ROLLBACK|SET|USE|LOCK|LISTEN)\b"
    rf"[^;]*+;)++\s*+((?:{DATA_VERBS})\b[^;]*)",
    re.IGNORECASE,
)
"""Matches a statement with data that follows others which only prepare for it."""


@lru_cache(maxsize=256)
def abridge(sql: bytes) -> str:
    """Return a statement's short form, such as `SELECT ... FROM account` or `BEGIN`.

    Stored flip ids and baselines contain these names, and count the messages that have each.
    So no query may get another name, not even a better one.
    """
    return _abridge_text(_without_details(sql))


@lru_cache(maxsize=256)
def abridge_main(sql: bytes) -> str:
    """Return the short form of the INSERT in `SET ...; INSERT ...`, and likewise for other data.

    Return an empty string unless the query begins with statements that only prepare for another.
    """
    main = _AFTER_PREAMBLE.match(_without_details(sql)) if b";" in sql else None
    return "" if main is None else _abridge_text(main[1])


def _without_details(sql: bytes) -> str:
    return _DETAILS.sub(" ", sql.decode(errors="replace")).replace("`", "")


def _abridge_text(text: str) -> str:
    nested = 1
    while nested:
        text, nested = _NESTED.subn(" ", text)
    found = _TABLE.match(_LIST.sub("FROM ", text))
    first, *more = (found[1] if found else text).upper().split() or [""]
    if found is None and first == "SELECT" and _VARIABLE.search(text):
        return "SELECT @@..."
    if found is None:
        return f"{first} ..." if more else first
    return " ".join([first, *(["..."] if len(more) > 1 else []), *more[-1:], found[2]])


_PLAIN = re.compile(rb"[A-Za-z0-9_-]+")


@lru_cache(maxsize=256)
def name_columns(names: tuple[bytes, ...]) -> tuple[str, ...]:
    """Return the field names of a row: the length and the value of each column."""
    columns = [
        f"column.{name.decode()}"
        if _PLAIN.fullmatch(name) and names.index(name) == at
        else f"column{at + 1}"
        for at, name in enumerate(names)
    ]
    return tuple(name for title in columns for name in (f"{title}.length", title))


def rename_fields(fields: Sequence[Field], head: int, names: Sequence[str]) -> tuple[Field, ...]:
    """Return the fields of a row with other names, except for the first `head` of them."""
    pairs = zip(fields[head:], names, strict=False)  # only as many as there are names
    found = [Field(name, one.at, one.length, one.cls, one.number, one.form) for one, name in pairs]
    return (*fields[:head], *found, *fields[head + len(found) :])


def _literal(text: bytes) -> re.Pattern[bytes]:
    """Return a pattern for literals, given one for what stands between the quotes of a text."""
    return re.compile(
        COMMENT  # matched so that its content is skipped
        # compared with, or assigned to
        + rb"""|(?:["`]?\b(?P<name>\w+)["`]?\s*(?:=|<>|!=|<=?|>=?|\bI?LIKE\b)\s*)?"""
        rb"""(?:'(?P<text>%s)(?:'|\\?\Z)(?P<table>\s*::\s*reg(?:class|type))?"""
        rb"""|(?<![\w$."`])(?P<number>-?\d+(?:\.\d+)?)(?:e[+-]?\d+)?(?![\w."`]))""" % text,
        re.IGNORECASE | re.DOTALL,
    )


_LITERAL = _literal(ESCAPED_TEXT)
_STANDARD_LITERAL = _literal(STANDARD_TEXT)


def data_in_sql(message: WholeMessage, *, standard: bool = False) -> Iterator[Value]:
    """Yield the values of rows, parameters, copied data and literals.

    The numbers in a result are included unless they are 0.
    With `standard`, a backslash escapes only in `E'...'`, as in PostgreSQL;
    otherwise in every text, as in MySQL.
    """
    for field in message.fields:
        if field.name == "sql" and message.kind in ("query", "parse", "prepare"):
            yield from _literals(message, field, standard)
        elif field.cls is not FieldClass.PAYLOAD or field.number:
            continue
        elif field.name.startswith(("param", "column", "old", "data", "wal")) or (
            field.name in (COUNT, "new_id") and message.data[field.at]
        ):
            value = whole(message, field, field.name.removeprefix("column."))
            yield rename_value(value, field.label)


def rename_value(value: Value, name: str) -> Value:
    """Return the value with a better name, if there is one, and its present name as `former`."""
    if not name or name == value.name:
        return value
    return msgspec.structs.replace(value, name=name, former=value.name)


_NEXT_ROW = re.compile(rb"\)\s*,\s*\(")


def _literals(message: WholeMessage, field: Field, standard: bool) -> Iterator[Value]:
    """Yield the texts and numbers in the statements of a query.

    Keywords and names are not data: a flip there is a syntax error.
    Literals without a column are numbered within each row,
    as restores insert thousands of rows in one statement.
    """
    sql = message.data[field.at : field.at + (field.length or 0)]
    literal = _STANDARD_LITERAL if standard else _LITERAL
    number = end = 0
    for start, stop in find_data_statements(sql, standard=standard):
        columns = name_literals(sql, start, stop, standard=standard)
        for match in literal.finditer(sql, start, stop):
            group = match.lastgroup
            if group not in ("text", "number"):
                continue
            number = 1 if _NEXT_ROW.search(sql, end, match.start()) else number + 1
            end = match.end()
            at = match.start(group)
            name = match["name"].decode() if match["name"] else f"literal{number}"
            value = Value(name, field.name, field.at + at, len(match[group]))
            has_sign = group == "number" and match[group].startswith(b"-")
            yield rename_value(value, columns.get(at + has_sign, ""))
