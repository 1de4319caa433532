"""The effect of some changes to rows, as quantities that can be compared between runs.

Ids differ in each run, so the rows of two runs cannot be matched one by one.
Instead, an effect counts the new rows of each table, how often each column got each value,
and how far each number of an older row moved.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from decimal import Decimal
from enum import IntEnum, auto
from typing import NamedTuple

from straybit.engine.state.rows import Cells, RowChange

NOW = "<now>"
"""Stands for a value that the application has read from the clock."""
SENT = "<sent>"
"""Stands for a token."""
TOKEN = re.compile(r"[A-Za-z0-9]{8,}")
"""A word that identifies a run, if the test has sent it in no other run."""

_NUMBER = re.compile(r"-?[0-9]{1,26}(?:\.[0-9]+)?")
_ZERO = Decimal(0)
_ONE = Decimal(1)


class Measure(IntEnum):
    """What a quantity counts. Quantities are keys, and a plain Enum is slow to hash."""

    ROWS = auto()
    """New rows, less removed ones."""
    AMOUNT = auto()
    """The movement of a number in rows that existed before."""
    VALUE = auto()
    """The rows in which a column got one value."""
    TOTAL = auto()
    """The sum of a column in the new rows."""
    FILLED = auto()
    """The new rows in which a column is not empty."""


class Column(NamedTuple):
    """A column of a table. Without a `name`, it stands for the number of rows."""

    store: str
    table: str
    name: str = ""

    @property
    def rows(self) -> Column:
        """The whole table."""
        return Column(self.store, self.table)

    def is_in(self, table: str) -> bool:
        """Return whether the table has this name, which lacks its schema as in many statements."""
        return self.table.rpartition(".")[2].casefold() == table.casefold()

    def __str__(self) -> str:
        table = self.table or self.store
        if self.name.isdigit():
            return f"{table}, column {self.name}"
        return f"{table}.{self.name}" if self.name else table


class Quantity(NamedTuple):
    """One number of an effect.

    An amount is that of the `row` with this key, or else of all other rows that moved in
    one `direction`. So the two halves of a transfer do not cancel each other.
    """

    measure: Measure
    column: Column
    value: str = ""
    row: str = ""
    direction: int = 0


RowId = tuple[str, str, str]
"""A store, a table and a key."""


class Effect:
    """The net result of changes, in a run with these `tokens` and `sent` numbers.

    Each of the `regular_rows` gets amounts of its own.
    The `assigned` tokens are ids from the application, which a test that ends early never sends.
    So values that contain them count as generated, rather than as constant.
    """

    def __init__(
        self,
        changes: Iterable[RowChange],
        tokens: Collection[str],
        *,
        sent: Mapping[str, Decimal],
        regular_rows: Collection[RowId] = (),
        assigned: Collection[str] = (),
    ) -> None:
        self.sent = sent
        self.tokens = tokens
        self._own_tokens = frozenset(tokens).difference(assigned)
        self._regular_rows = regular_rows
        self._numbers: dict[Quantity, Decimal] = defaultdict(Decimal)
        self.rows: dict[Quantity, list[RowChange]] = defaultdict(list)
        """The rows that make up each quantity."""
        for change in net_changes(changes):
            for quantity, number in self._measure(change):
                self._numbers[quantity] += number
                self.rows[quantity].append(change)

    def __getitem__(self, quantity: Quantity) -> Decimal:
        return self._numbers.get(quantity, _ZERO)

    def __iter__(self) -> Iterator[Quantity]:
        """Yield the quantities that are not zero."""
        return (quantity for quantity, number in self._numbers.items() if number)

    def values_in(self, column: Column) -> list[Quantity]:
        """Return a quantity for each value that a column got."""
        values = (quantity for quantity in self if quantity.measure is Measure.VALUE)
        return [quantity for quantity in values if quantity.column == column]

    def is_traceable(self, quantity: Quantity) -> bool:
        """Return whether each row of a quantity shows which run it belongs to."""
        return all(has_token(change, self.tokens) for change in self.rows.get(quantity, ()))

    def _measure(self, change: RowChange) -> Iterator[tuple[Quantity, Decimal]]:
        table = Column(change.store, self._general(change.table))
        if change.after is None:
            yield Quantity(Measure.ROWS, table), -_ONE
        elif change.before is None:
            yield Quantity(Measure.ROWS, table), _ONE
            yield from self._measure_new_row(table, change.after)
        else:
            row = change.key if row_id(change) in self._regular_rows else ""
            yield from self._measure_update(table, row, change.before, change.after)

    def _measure_new_row(self, table: Column, cells: Cells) -> Iterator[tuple[Quantity, Decimal]]:
        for name, text in cells.items():
            if not text:
                continue
            column = table._replace(name=self._general(name))
            value = without_tokens(text, self._own_tokens, SENT)
            yield Quantity(Measure.VALUE, column, value), _ONE
            yield Quantity(Measure.FILLED, column), _ONE
            if (number := as_number(value)) is not None:
                yield Quantity(Measure.TOTAL, column), number

    def _measure_update(
        self, table: Column, row: str, before: Cells, after: Cells
    ) -> Iterator[tuple[Quantity, Decimal]]:
        for name in changed_columns(before, after):
            column = table._replace(name=self._general(name))
            value = without_tokens(after.get(name, ""), self._own_tokens, SENT)
            old, new = as_number(before.get(name, "0")), as_number(value)
            if old is not None and new is not None:
                direction = 0 if row else int(new.compare(old))
                yield Quantity(Measure.AMOUNT, column, row=row, direction=direction), new - old
            elif not value.startswith(NOW):
                yield Quantity(Measure.VALUE, column, value), _ONE

    def _general(self, text: str) -> str:
        return without_tokens(text, self.tokens, SENT)


def net_changes(changes: Iterable[RowChange]) -> list[RowChange]:
    """Return one change for each row, from its first state to its last."""
    by_key: dict[RowId, RowChange] = {}
    keyless: dict[object, list[RowChange]] = defaultdict(list)
    for change in changes:
        if change.key:
            earlier = by_key.get(row_id(change))
            by_key[row_id(change)] = change if earlier is None else _join(earlier, change)
            continue
        cells = change.after or change.before or {}
        equal_rows = keyless[change.store, change.table, frozenset(cells.items())]
        if equal_rows and equal_rows[-1].after == change.before:
            equal_rows.pop()
        else:
            equal_rows.append(change)
    keyed = [change for change in by_key.values() if change.before != change.after]
    return keyed + [change for equal_rows in keyless.values() for change in equal_rows]


def _join(first: RowChange, second: RowChange) -> RowChange:
    """Return both changes as one, without what other runs have done to the row between them."""
    if first.after is None or second.before is None or second.after is None:
        return RowChange(*row_id(first), first.before, second.after)
    cells = dict(first.after)
    for name in changed_columns(second.before, second.after):
        own = as_number(cells.pop(name, None))
        old = as_number(second.before.get(name))
        new = as_number(second.after.get(name))
        if own is not None and old is not None and new is not None and own != old:
            cells[name] = str(own + new - old)
        elif name in second.after:
            cells[name] = second.after[name]
    return RowChange(*row_id(first), first.before, cells)


def changed_columns(before: Cells, after: Cells) -> list[str]:
    """Return the names of the columns that differ."""
    return [name for name in {**before, **after} if before.get(name) != after.get(name)]


def row_id(change: RowChange) -> RowId:
    """Return what identifies the row of a change, if its table has a key."""
    return change.store, change.table, change.key


def words_in(change: RowChange) -> list[str]:
    """Return the words of a row that may be tokens."""
    cells = change.after or change.before or {}
    return TOKEN.findall(" ".join([change.table, change.key, *cells, *cells.values()]))


def has_token(change: RowChange, tokens: Collection[str]) -> bool:
    """Return whether a row contains one of the tokens."""
    return any(word in tokens for word in words_in(change))


def without_tokens(text: str, tokens: Collection[str], placeholder: str) -> str:
    """Return the text with a placeholder for each token."""
    return TOKEN.sub(lambda word: placeholder if word[0] in tokens else word[0], text)


def as_number(text: str | None) -> Decimal | None:
    """Return the number that a cell holds, or None."""
    return Decimal(text) if text and _NUMBER.fullmatch(text) else None
