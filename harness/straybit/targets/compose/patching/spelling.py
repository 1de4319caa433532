"""Write new values as YAML text."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, TypeAlias

Value: TypeAlias = "str | bool | Sequence[Value] | Mapping[str, Value] | None"

_PLAIN = re.compile(r"(?:[a-z/]|--?[a-z])[\w./:@=-]*(?<!:)", re.IGNORECASE | re.ASCII)
_NO_STRINGS = ("true", "false", "null", "yes", "no", "on", "off", "y", "n")


def spell_inline(value: Value, *, in_flow: bool = False) -> str:
    """Format a value as YAML on one line.

    `in_flow` says that it will stand between brackets.
    """
    if isinstance(value, str):
        is_plain = _PLAIN.fullmatch(value) and value.lower() not in _NO_STRINGS
        if is_plain and not (in_flow and ":" in value):
            return value
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, Mapping):
        return f"{{{', '.join(spell_flow_entry(*entry) for entry in value.items())}}}"
    if isinstance(value, Sequence):
        return f"[{', '.join(spell_inline(item, in_flow=True) for item in value)}]"
    return json.dumps(value)


def spell_flow_entry(key: str, value: Value) -> str:
    """Format a key and its value as an entry of a YAML mapping in braces."""
    return f"{spell_inline(key, in_flow=True)}: {spell_inline(value, in_flow=True)}"


def spell_block_entry(key: str, value: Value, step: str) -> Iterator[str]:
    """Yield the lines of a key and its value in a YAML block mapping.

    `step` is one level of indentation.
    """
    first, *others = spell_after_colon(value, step)
    yield f"{spell_inline(key)}:{first}"
    yield from others


def spell_after_colon(value: Value, step: str) -> Iterator[str]:
    """Yield a value as YAML: first the text after its key's colon, then any lines below."""
    if isinstance(value, Mapping) and value:
        yield ""
        for entry in value.items():
            yield from (step + line for line in spell_block_entry(*entry, step))
    else:
        yield "" if value is None else f" {spell_inline(value)}"


def as_parsed(value: Value) -> Any:  # noqa: ANN401 - like `Node.meaning`
    """Return a value as the YAML parser will read it back once it is written."""
    if isinstance(value, bool):
        return json.dumps(value)
    if isinstance(value, Mapping):
        return {key: as_parsed(inner) for key, inner in value.items()}
    if isinstance(value, Sequence) and not isinstance(value, str):
        return list(map(as_parsed, value))
    return value
