"""The placeholders in the texts of a visit. This module does no I/O.

`{{name}}` is a value of the visit, and `${NAME}` a variable of the user.
Either may name an encoding, as in `{{name|url}}`. `$$` is a dollar sign, and `{{{{` two braces.
"""

from __future__ import annotations

import base64
import html
import json
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from urllib.parse import quote

NUMBER = "number"
"""The encoding that makes a whole text in `json` a number."""
ENCODINGS: Mapping[str, Callable[[str], str]] = {
    "raw": str,
    NUMBER: str,
    "url": partial(quote, safe=""),
    "html": html.escape,
    "json": lambda value: json.dumps(value)[1:-1],
    "base64": lambda value: base64.b64encode(value.encode()).decode(),
}

_ENCODING = r"(?:\|(\w+))?"
_TOKEN = re.compile(
    r"\$\$|\{\{\{\{|\{\{ *([A-Za-z_][\w-]*)" + _ENCODING + r" *\}\}|\$\{(\w+)" + _ENCODING + r"\}"
)


@dataclass(frozen=True)
class Placeholder:
    """The `name` of a variable begins with a dollar sign. `encoding` is empty for the default."""

    name: str
    encoding: str

    @property
    def variable(self) -> str:
        """The name of the user's variable; empty for a value of the visit."""
        return self.name[1:] if self.name.startswith("$") else ""


def _placeholder_of(token: re.Match[str]) -> Placeholder | None:
    name, encoding, variable, variables_encoding = token.groups("")
    if variable:
        return Placeholder(f"${variable}", variables_encoding)
    return Placeholder(name, encoding) if name else None


def placeholders_in(template: str) -> Iterator[Placeholder]:
    """Yield the placeholders of a template."""
    return filter(None, map(_placeholder_of, _TOKEN.finditer(template)))


def whole_placeholder(template: str) -> Placeholder | None:
    """Return the placeholder that a template consists of, if it has nothing else."""
    token = _TOKEN.fullmatch(template)
    return _placeholder_of(token) if token else None


def literal(text: str) -> str:
    """Return the template that stands for exactly this text."""
    return text.replace("$", "$$").replace("{{", "{{{{")


def fill(
    template: str,
    values: Mapping[str, str],
    encode: Callable[[str], str] = str,
    *,
    is_path: bool = False,
) -> str:
    """Replace each placeholder. `encode` is for those that name no encoding.

    A value at the beginning of a path is a link, so it is not encoded.
    Raises KeyError for a value that is missing.
    """

    def replace(token: re.Match[str]) -> str:
        placeholder = _placeholder_of(token)
        if placeholder is None:
            return token[0][: len(token[0]) // 2]
        default = str if is_path and token.start() == 0 else encode
        return ENCODINGS.get(placeholder.encoding, default)(values[placeholder.name])

    return _TOKEN.sub(replace, template)
