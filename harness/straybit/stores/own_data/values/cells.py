"""Turn cells into values that survive a change of type. This module does no I/O.

A value is a text in one spelling: 1.50 is 1.5, true is 1, and a UUID has no dashes.
JSON is taken apart, since a migration may write it anew.
Times and blanks, such as NULL, 0 and false, are no values.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import filterfalse
from typing import cast

from straybit.stores.own_data.values.tables import Cell

LONG_LENGTH = 100
"""A longer value has the digest of a file with the same bytes."""
PLAIN = ""
"""Stands for the key of a value that is in no JSON object."""
UUID_BYTES = 16

_BLANKS = frozenset({"", "0", "false", "False", "null", "[]", "{}"})
_TIME = r"\d{4}-\d\d-\d\d(?:[ T]\d\d:\d\d[\d:.]* ?(?:Z|UTC|[+-][\d:]+)?)?"
_UUID = r"[\da-fA-F]{8}(?:-?[\da-fA-F]{4}){3}-?[\da-fA-F]{12}"
_DECIMAL = r"-?\d+\.\d*0"
_IS_TIME = re.compile(_TIME).fullmatch
_IS_UUID = re.compile(_UUID).fullmatch
_IS_DECIMAL = re.compile(_DECIMAL).fullmatch
_IS_SPECIAL = re.compile(rf'[\[{{"]|(?:{_TIME}|{_UUID}|{_DECIMAL}|[tT]rue)\Z').match
# One search in many texts, each between two NULs, is much quicker than a test of each.
_UNUSUAL_WHOLE = rf"{_TIME}|{_UUID}|{_DECIMAL}|0|true|True|false|False|null"
_find_unusual = re.compile(rf'\0(?:[\s\[{{"]|(?<=\s\0)|(?:{_UNUSUAL_WHOLE})\0)').search
_DECODE_JSON = json.JSONDecoder(parse_int=str, parse_float=str, parse_constant=str).decode


def list_texts(cells: Iterable[Cell]) -> list[str]:
    """Return the text of each cell that has any."""
    present = list(filter(None, cells))
    types = set(map(type, present))
    if types == {str}:
        return cast("list[str]", present)
    if bytes in types:
        return [_decode(cell) if isinstance(cell, bytes) else str(cell) for cell in present]
    return list(map(str, present))


def _decode(data: bytes) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data.hex() if len(data) == UUID_BYTES else _hash_as_file(data)


def _hash_as_file(data: bytes) -> str:
    return hashlib.sha1(data, usedforsecurity=False).hexdigest()


def is_time(text: str) -> bool:
    """Return whether a text is a date or a time, as SQL and ISO 8601 write them."""
    return bool(_IS_TIME(text))


def is_json(text: str) -> bool:
    """Return whether a text begins like a JSON object or array."""
    return text.startswith(("{", "["))


def find_values(texts: Sequence[str]) -> Mapping[str, Sequence[str]]:
    """Return the values in some texts, by the key that they have in JSON, or else by `PLAIN`."""
    if all(texts) and not _find_unusual("\0".join(["", *texts, ""])):
        return {PLAIN: texts}
    trimmed = map(_trim, texts)
    filled = list(filterfalse(_BLANKS.__contains__, trimmed))
    special = list(filter(_IS_SPECIAL, filled))
    values: dict[str, list[str]] = defaultdict(list)
    values[PLAIN] = list(filterfalse(_IS_SPECIAL, filled)) if special else filled
    for text in filterfalse(_IS_TIME, special):
        for key, value in _take_apart(text, PLAIN):
            values[key].append(value)
    return values


def _trim(text: str) -> str:
    """A long value stays as it is, so that it equals a file with its bytes."""
    return text if len(text) > LONG_LENGTH else text.strip()


def _take_apart(node: object, key: str) -> Iterator[tuple[str, str]]:
    pending = [(key, node)]
    while pending:
        key, node = pending.pop()
        if isinstance(node, dict):
            pending += node.items()
        elif isinstance(node, list):
            pending += ((key, item) for item in node)
        elif node is True:
            yield key, "1"
        elif isinstance(node, str):
            text = _trim(node)
            if not _IS_SPECIAL(text):
                value = text
            elif (inner := _parse(text)) is not None:
                pending.append((key, inner))
                continue
            else:
                value = _respell(text)
            if value not in _BLANKS:
                yield key, value


def _parse(text: str) -> object:
    """Return the content of a JSON text, or None for any other text."""
    if not text.startswith(("{", "[", '"')):
        return None
    try:
        return _DECODE_JSON(text)
    except (ValueError, RecursionError):
        return None


def _respell(text: str) -> str:
    if _IS_DECIMAL(text):
        return text.rstrip("0").removesuffix(".")
    if _IS_UUID(text):
        return text.replace("-", "").lower()
    if _IS_TIME(text):
        return ""
    return "1" if text in ("true", "True") else text


def digest_value(value: str) -> int:
    """Return the digest of a value. Python's hash has another key in each process."""
    if len(value) > LONG_LENGTH:
        return digest_file(_hash_as_file(value.encode(errors="surrogatepass")))
    return hash(value)


def digest_values(values: Sequence[str], *, max_length: int) -> Iterable[int]:
    """Return the digest of each value. None is longer than `max_length`."""
    return map(digest_value if max_length > LONG_LENGTH else hash, values)


def digest_file(sha1: str) -> int:
    """Return the digest of a file with this SHA-1, in hexadecimal digits."""
    return hash(sha1)
