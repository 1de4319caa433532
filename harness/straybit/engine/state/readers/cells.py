"""Convert stored values to the cells of a row. This module does no I/O."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal

from straybit.engine.state.rows import Cells
from straybit.quoting import gate

MAX_CELL_LENGTH = 200
SHOWN_LENGTH = 60
"""Number of characters that remain of a longer value, before its digest."""
MASK_MARGIN = 2_000
"""Number of characters that are searched for a secret which begins in the part that remains."""
MAX_DEPTH = 8
"""Objects that are nested more deeply stay in one cell."""

_LAST_WORD = re.compile(r"[\w+/.-]+$")


def cells_of(values: Mapping[str, object]) -> dict[str, str]:
    """Return the cells of a row. Objects, also those in JSON text, become dotted columns."""
    cells: dict[str, str] = {}
    for name, value in values.items():
        for column, text in _flatten(name, value, depth=0):
            unique = column
            while unique in cells:  # `{"a.b": 1, "a": {"b": 2}}`
                unique += "'"
            cells[unique] = shorten(text)
    return cells


def key_of(values: Mapping[str, object], columns: Sequence[str]) -> str:
    """Return the key of a row. It is empty without columns, or if one of them is NULL."""
    parts = [values.get(column) for column in columns]
    if None in parts:
        return ""
    return shorten("|".join(text_of(part) or '""' for part in parts))


def frozen(cells: Cells) -> tuple[tuple[str, str], ...]:
    """Return cells in a form that can be counted and sorted."""
    return tuple(sorted(cells.items()))


def parse_json(text: str) -> object:
    """Return the object or array in a text, with exact numbers. Return any other text as it is."""
    if not text.lstrip().startswith(("{", "[")):
        return text
    try:
        return json.loads(text, parse_float=Decimal, parse_int=Decimal)
    except (ValueError, ArithmeticError, RecursionError):
        return text


def text_of(value: object) -> str:
    """Return a value as text of any length."""
    if isinstance(value, float):
        value = Decimal(repr(value))
    match value:
        case bool() | None:
            return json.dumps(value)
        case Decimal() if abs(value.adjusted()) < MAX_CELL_LENGTH:
            return format(value, "f")
        case bytes():
            return _decode(value)
        case Mapping():
            members = (f"{_as_json(name)}: {_as_json(value[name])}" for name in sorted(value))
            return "{" + ", ".join(members) + "}"
        case list():
            return "[" + ", ".join(map(_as_json, value)) + "]"
    return str(value)


def shorten(text: str) -> str:
    """Replace the end of a long text by a digest of all of it."""
    if len(text) <= MAX_CELL_LENGTH:
        return text
    digest = hashlib.sha256(text.encode(errors="backslashreplace")).hexdigest()[:16]
    # Half a secret is not recognised, so mask before cutting, and keep no half of a word.
    start = _LAST_WORD.sub("", gate.mask(text[:MASK_MARGIN])[:SHOWN_LENGTH])
    return f"{start}... (digest {digest})"


def _flatten(name: str, value: object, *, depth: int) -> Iterator[tuple[str, str]]:
    if isinstance(value, str | bytes):
        value = parse_json(text_of(value))
    if isinstance(value, Mapping) and value and depth < MAX_DEPTH:
        for member, item in value.items():
            yield from _flatten(f"{name}.{member}", item, depth=depth + 1)
    elif value is not None:
        yield _encodable(name), _encodable(text_of(value))
        if isinstance(value, list):
            yield _encodable(f"{name}.length"), str(len(value))


def _encodable(text: str) -> str:
    """Escape the lone surrogates that JSON allows, and UTF-8 does not."""
    return text.encode(errors="backslashreplace").decode()


def _as_json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False) if isinstance(value, str) else text_of(value)


def _decode(data: bytes) -> str:
    """Keep the text in binary data readable, so that secrets in it can be masked."""
    return data.decode(errors="backslashreplace")
