"""Whom straybit's writes would reach, apart from the replicas of the store."""

from __future__ import annotations

from typing import NamedTuple


class Listener(NamedTuple):
    """Something of the user that would get straybit's data, and may break on it.

    `name` identifies it in `may_reach`. Without one, the user cannot allow it.
    `effect` and `remedy` are parts of a sentence.
    """

    name: str
    effect: str
    remedy: str
