"""Recognise a value that only differs because it is derived from generated data.

A search column sorts, stems and splits the words of a title. So its text depends on the letters
that the test has drawn, although a few runs may agree by chance.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from straybit.engine.state.effects import SENT, Effect, Quantity

MIN_STEM_LENGTH = 4

_ITEM = re.compile(r"[^\s,\[\]{}]+")
_WORD = re.compile(r"[^\W_]+")


def count_variants(usual: Quantity, effect: Effect) -> int:
    """Return how many rows have a `usual` value with its tokens in another order or form."""
    if SENT not in usual.value:
        return 0
    count = 0
    for other in effect.values_in(usual.column):
        if other == usual or not effect.is_traceable(other):
            continue
        is_stemmed = _is_stemmed(usual.value, other.value, effect.tokens)
        if is_stemmed or _items_of(usual.value) == _items_of(other.value):
            count += int(effect[other])
    return count


def _items_of(value: str) -> tuple[list[str], list[str]]:
    """Return the constant items of a list in their order, and the generated ones sorted."""
    items = _ITEM.findall(value)
    constant = [item for item in items if SENT not in item]
    return constant, sorted(item for item in items if SENT in item)


def _is_stemmed(usual: str, actual: str, tokens: Collection[str]) -> bool:
    """Return whether parts of a token stand in its place. That shifts the positions of words."""

    def is_part(word: str) -> bool:
        return any(word.casefold() in token.casefold() for token in tokens)

    def other_words(value: str) -> list[str]:
        words = _WORD.findall(value.replace(SENT, " "))
        return [word for word in words if not is_part(word) and not word.isdigit()]

    stems = [word for word in _WORD.findall(actual) if len(word) >= MIN_STEM_LENGTH]
    is_cut_off = any(usual.replace(SENT, token).startswith(actual) for token in tokens)
    if is_cut_off or actual.count(SENT) >= usual.count(SENT) or not any(map(is_part, stems)):
        return False
    return other_words(usual) == other_words(actual)
