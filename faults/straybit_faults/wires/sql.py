"""Shared by the database wires: names of statements and columns, and the data in a statement."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache

from straybit_faults.about import COUNT, Value, WholeMessage, whole
from straybit_faults.wire import Field, FieldClass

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


@lru_cache(maxsize=256)
def abridge(sql: bytes) -> str:
    """Return a statement's short form, such as `SELECT ... FROM account` or `BEGIN`."""
    text = _DETAILS.sub(" ", sql.decode(errors="replace")).replace("`", "")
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


_COMMENT = rb"--[^\n]*|/\*.*?(?:\*/|\Z)"
_WITH_DATA = re.compile(
    rb"(?>\s+|%s)*(?:SELECT|INSERT|REPLACE|UPDATE|DELETE|MERGE|VALUES|WITH|CALL|EXECUTE)\b"
    % _COMMENT,
    re.IGNORECASE | re.DOTALL,
)
_ESCAPED = rb"[^'\\]*(?:(?:''|\\.)[^'\\]*)*"


def _literal(text: bytes) -> re.Pattern[bytes]:
    """Return a pattern for literals, given one for what stands between the quotes of a text."""
    return re.compile(
        _COMMENT  # matched so that its content is skipped
        # compared with, or assigned to
        + rb"""|(?:["`]?\b(?P<name>\w+)["`]?\s*(?:=|<>|!=|<=?|>=?|\bI?LIKE\b)\s*)?"""
        rb"""(?:'(?P<text>%s)(?:'|\\?\Z)(?P<table>\s*::\s*reg(?:class|type))?"""
        rb"""|(?<![\w$."`])(?P<number>-?\d+(?:\.\d+)?)(?:e[+-]?\d+)?(?![\w."`]))""" % text,
        re.IGNORECASE | re.DOTALL,
    )


_LITERAL = _literal(_ESCAPED)
_STANDARD_LITERAL = _literal(rb"(?<=\bE')%s|[^']*(?:''[^']*)*" % _ESCAPED)


def data_in_sql(message: WholeMessage, *, standard: bool = False) -> Iterator[Value]:
    """Yield the values of rows, parameters, copied data and literals.

    The numbers in a result are included unless they are 0.
    With `standard`, a backslash escapes only in `E'...'`, as in PostgreSQL;
    otherwise in every text, as in MySQL.
    """
    for field in message.fields:
        if field.name == "sql" and message.kind in ("query", "parse", "prepare"):
            yield from _literals(message, field, _STANDARD_LITERAL if standard else _LITERAL)
        elif field.cls is not FieldClass.PAYLOAD or field.number:
            continue
        elif field.name.startswith(("param", "column", "old", "data", "wal")) or (
            field.name in (COUNT, "new_id") and message.data[field.at]
        ):
            yield whole(message, field, field.name.removeprefix("column."))


_NEXT_ROW = re.compile(rb"\)\s*,\s*\(")


def _literals(message: WholeMessage, sql: Field, literal: re.Pattern[bytes]) -> Iterator[Value]:
    """Yield the texts and numbers in a statement.

    Keywords and names are not data: a flip there is a syntax error.
    They are numbered within each row, as restores insert thousands of rows in one statement.
    """
    stop = sql.at + (sql.length or 0)
    if _WITH_DATA.match(message.data, sql.at, stop):
        number, end = 0, sql.at
        for match in literal.finditer(message.data, sql.at, stop):
            group = match.lastgroup
            if group in ("text", "number"):
                number = 1 if _NEXT_ROW.search(message.data, end, match.start()) else number + 1
                end = match.end()
                name = match["name"].decode() if match["name"] else f"literal{number}"
                yield Value(name, sql.name, match.start(group), len(match[group]))
