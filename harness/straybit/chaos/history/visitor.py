"""The names of the clients that use a whole application: `visitor`, or `visitor/upload`."""

from __future__ import annotations

import re
from pathlib import PurePath

APPLICATION = "the application"
"""The name of the dependent that the visitor probes: the whole application."""
VISITOR = "visitor"
"""The name that means the visitor in commands, unless a service has that name."""
_NAME = re.compile(rf"{VISITOR}(?:/(?P<subject>[\w.-]+))?")


def names_visitor(name: str) -> bool:
    """Return whether a name is that of the visitor, or of one of its pairs of commands."""
    return bool(_NAME.fullmatch(name))


def name_visit(file: str, *, is_alone: bool) -> str:
    """Return the node of a visit: `visitor/upload` for visit-upload.yaml.

    That of visit.yaml is the visitor itself, if no commands have this name.
    """
    subject = re.sub(r"[^\w.-]+", "-", PurePath(file).stem).removeprefix("visit-")
    return VISITOR if subject == "visit" and is_alone else f"{VISITOR}/{subject}"


def name_store(node: str) -> str:
    """Return the name under which results show the data that a visitor writes."""
    subject = node.partition("/")[2]
    return f"{APPLICATION} ({subject})" if subject else APPLICATION
