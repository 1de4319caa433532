"""The names of the clients that use a whole application: `visitor`, or `visitor/upload`."""

from __future__ import annotations

import re
from pathlib import PurePath

APPLICATION = "the application"
"""The name under which probes report the whole application, which the visitor tests."""
VISITOR = "visitor"
"""The name that means the visitor in commands, unless a service has that name."""
_NAME = re.compile(rf"{VISITOR}(?:/(?P<subject>[\w.-]+))?")


def names_visitor(name: str) -> bool:
    """Return whether a name refers to the visitor, as `visitor` and `visitor/upload` do.

    The second form names one of the visitor's pairs of `write` and `read` commands.
    """
    return bool(_NAME.fullmatch(name))


def name_visit(file: str, *, is_alone: bool) -> str:
    """Return the name of the client that replays a recorded visit, from the visit's file name.

    For visit-upload.yaml, that is `visitor/upload`.
    The file visit.yaml gets the plain name `visitor`, unless the user's commands have that name.
    """
    subject = re.sub(r"[^\w.-]+", "-", PurePath(file).stem).removeprefix("visit-")
    return VISITOR if subject == "visit" and is_alone else f"{VISITOR}/{subject}"


def name_store(node: str) -> str:
    """Return the name under which reports show the application that the visitor writes to."""
    subject = node.partition("/")[2]
    return f"{APPLICATION} ({subject})" if subject else APPLICATION
