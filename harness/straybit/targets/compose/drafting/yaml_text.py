"""Write the values and comments of a description. This module does no I/O."""

from __future__ import annotations

import json
import re
import textwrap
from collections.abc import Iterable, Iterator

from straybit.quoting import gate
from straybit.quoting.dollars import escape_dollars

COMMENT_WIDTH = 94

_PLAIN_SCALAR = re.compile(r"(?!(?:true|false|null)$)[a-z][\w.-]*", re.IGNORECASE | re.ASCII)


def scalar(value: str | int) -> str:
    """Return a value as YAML for a compose file, with quotes and `$$` where it needs them."""
    if isinstance(value, str) and _PLAIN_SCALAR.fullmatch(value):
        return value
    return escape_dollars(json.dumps(value, ensure_ascii=False))


def sequence(names: Iterable[str | int]) -> str:
    """Format values as a YAML list on one line."""
    return f"[{', '.join(map(scalar, names))}]"


def comment(text: str, *, indent: str = "") -> Iterator[str]:
    """Yield a text as the lines of a YAML comment. It may quote an error, so secrets are masked."""
    printable = "".join(char if char.isprintable() else " " for char in gate.mask_known(text))
    for line in textwrap.wrap(printable, COMMENT_WIDTH):
        yield f"{indent}# {line}"


def script_lines(name: str, script: str) -> Iterator[str]:
    """Yield the YAML lines of an indented key whose value is a multi-line shell script."""
    yield f"  {scalar(name)}: |-"
    yield from (f"    {line}" for line in escaped_lines(script))


def escaped_lines(script: str) -> list[str]:
    """Return the lines of a script as a compose file has them, with `$$` for each `$`."""
    return escape_dollars(script).splitlines()
