"""Add the file of a visit to a description, and change no other line. This module does no I/O."""

from __future__ import annotations

import json
import re

from ruamel.yaml import YAML
from ruamel.yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode

from straybit.targets.compose.description.description import KEY

VISITS = "visits"


def with_visit(text: str, name: str) -> str | None:
    """Add a recorded visit's file to the key `visits` in a description's YAML text.

    Return the new text, or None if the YAML is too unusual to edit safely.
    """
    heading, settings = _find(YAML(typ="base", pure=True).compose(text), KEY)
    if heading is None or not isinstance(settings, MappingNode) or settings.flow_style:
        return None
    key, visits = _find(settings, VISITS)
    if key is None or visits is None:
        first, _ = settings.value[0]
        line = f"{' ' * first.start_mark.column}{VISITS}: [{_quoted(name)}]"
        return _add_line(text, line, after=heading)

    items = visits.value if isinstance(visits, SequenceNode) else [visits]
    if visits.anchor or not all(isinstance(item, ScalarNode) for item in items):
        return None
    names = [item.value for item in items if item.value]
    if name in names:
        return text
    if isinstance(visits, SequenceNode) and not visits.flow_style:
        start = items[-1].start_mark
        dash = text[start.index - start.column : start.index]
        return _add_line(text, dash + _quoted(name), after=items[-1])
    listed = ", ".join(map(_quoted, [*names, name]))
    is_blank = isinstance(visits, ScalarNode) and not (visits.value or visits.style)
    end = text.index(":", key.end_mark.index) + 1 if is_blank else visits.end_mark.index
    return f"{text[: key.end_mark.index]}: [{listed}]{text[end:]}"


def _add_line(text: str, line: str, *, after: Node) -> str:
    start = after.end_mark.index
    end = start + len(re.split(r"\r?\n", text[start:], maxsplit=1)[0])
    newline = "\r\n" if "\r\n" in text else "\n"
    return text[:end] + newline + line + text[end:]


def _find(mapping: Node | None, name: str) -> tuple[Node, Node] | tuple[None, None]:
    pairs = mapping.value if isinstance(mapping, MappingNode) else ()
    return next(((key, value) for key, value in pairs if key.value == name), (None, None))


def _quoted(name: str) -> str:
    return name if re.fullmatch(r"\w[\w./-]*", name) else json.dumps(name)
