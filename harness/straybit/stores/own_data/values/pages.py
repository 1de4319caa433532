"""Find the values of the data that a page shows, and those that it no longer does. No I/O."""

from __future__ import annotations

import html
import re
from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from straybit.chaos.workload.values import KEY_OR_VALUE_PATTERN
from straybit.stores.own_data.values.cells import digest_value, find_values, is_json
from straybit.stores.own_data.values.inventory import DISTINCTIVE_LENGTH, Inventory
from straybit.stores.own_data.values.roles import Role
from straybit.stores.own_data.values.tables import Database

MIN_PIECE_LENGTH = 4

_BETWEEN_PIECES = re.compile(r"<[^<>]*>|\n")
_WORKLOAD = re.compile(KEY_OR_VALUE_PATTERN)


@dataclass(frozen=True)
class PageText:
    """The `pieces` of a page: its lines, the texts between its tags, or the values in its JSON."""

    pieces: frozenset[str]
    whole: str
    """All its text, in one spelling."""

    @classmethod
    def parse(cls, body: str) -> PageText:
        """Take a page apart, whatever its type."""
        texts = [body.strip()] if is_json(body.strip()) else []
        texts += (html.unescape(piece).strip() for piece in _BETWEEN_PIECES.split(body))
        values = [value for values in find_values(texts).values() for value in values]
        pieces = (
            one for one in values if len(one) >= MIN_PIECE_LENGTH and re.search(r"[^\W\d]", one)
        )
        return cls(frozenset(pieces), _simplify(" ".join([*values, html.unescape(body)])))

    def meet(self, later: PageText) -> PageText:
        """Return a later text of the same page, with only the pieces that both have."""
        return PageText(self.pieces & later.pieces, later.whole)

    def shows(self, value: str) -> bool:
        """Return whether a value is anywhere in it, since a new layout may have other pieces."""
        return _simplify(value) in self.whole

    @property
    def workload(self) -> set[str]:
        """The ids of straybit's own writes in it."""
        return set(_WORKLOAD.findall(self.whole))


def _simplify(text: str) -> str:
    return " ".join(text.casefold().split())


def locate_pieces(pieces: Iterable[str], inventory: Inventory) -> dict[Database, set[str]]:
    """Return those pieces of a page that are values of the user's data, by their databases."""
    by_digest = {digest_value(piece): piece for piece in pieces}
    located = defaultdict(set)
    for address, values in inventory.values.items():
        if values.role is Role.VALUE and not values.are_numbers:
            for digest in values.bag.select(by_digest):
                located[address.table.database].add(by_digest[digest])
    return dict(located)


def find_hidden(values: Collection[str], before: PageText, after: PageText) -> list[str]:
    """Return the values that a page has stopped showing, as far as that proves anything.

    Newer writes push old ones out of a list. A short word may have been part of the old layout.
    """
    if after.workload - before.workload:
        return []
    hidden = [value for value in values if not after.shows(value)]
    has_long = any(len(value) >= DISTINCTIVE_LENGTH for value in hidden)
    return hidden if has_long or len(hidden) == len(values) > 1 else []
