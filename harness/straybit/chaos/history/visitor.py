"""The names of the clients that use a whole application: `visitor`, or `visitor/upload`."""

from __future__ import annotations

import re

APPLICATION = "the application"
"""The dependent that the visitor asks."""
VISITOR = "visitor"
"""Stands for a service in some commands, unless the application has one of that name."""
_NAME = re.compile(rf"{VISITOR}(?:/(?P<subject>[\w.-]+))?")


def names_visitor(name: str) -> bool:
    """Return whether a name is that of the visitor, or of one of its pairs of commands."""
    return bool(_NAME.fullmatch(name))


def name_store(node: str) -> str:
    """Return what results call the data that one of these names writes."""
    subject = node.partition("/")[2]
    return f"{APPLICATION} ({subject})" if subject else APPLICATION
