"""Errors in a description, which name their line and quote no password."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.quoting.patterns import MASK
from straybit_faults.names import suggest_alternatives

_NAME = re.compile(r"[\w./-]*")


class DescriptionError(TargetError):
    """A mistake in a description. `path` has the keys that lead to it, below x-straybit."""

    def __init__(self, message: str, path: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.path = tuple(path)


def shown(name: str) -> str:
    """Return a text from the user's files if an error message may quote it, or else a mask.

    Only a plain name or path is safe. Any other text may be a URL or a command with a password.
    """
    return gate.mask(name) if _NAME.fullmatch(name) else MASK


def dotted(path: Sequence[str]) -> str:
    """Join nested YAML keys for an error message, as in `stores.db.port`."""
    return ".".join(map(shown, path))


def unknown_key(
    place: str, path: Sequence[str], value: object, known: Collection[str]
) -> DescriptionError:
    """Return the error for an unknown key in a description, which is the last one of `path`."""
    key = path[-1]
    if value is None:  # in braces, YAML makes such a key of the rest of a password with a comma
        message = f"{place} has a word that is none of its keys: {', '.join(known)}."
    else:
        suggestion = suggest_alternatives(key, known, "its keys are")
        message = f"{place} has no key {shown(key)!r}; {suggestion}."
    return DescriptionError(message, path)
