"""Rows and their differences, in the words of a report."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from decimal import Decimal

from straybit.apps.disrupt.rules.differences import Deviation
from straybit.engine.state.effects import Measure, Quantity
from straybit.engine.state.masking import PSEUDONYM
from straybit.engine.state.rows import RowChange

MAX_VALUE_LENGTH = 80
MAX_ROW_LENGTH = 160
MAX_ROWS = 2
CONTEXT_LENGTH = 20


def describe_deviation(deviation: Deviation) -> str:
    """Return a line such as `entries.starred: false instead of true`."""
    quantity = deviation.quantity
    if deviation.is_count:
        expected = _number(deviation.expected, is_signed=quantity.measure is Measure.AMOUNT)
        if quantity.measure is Measure.ROWS and deviation.expected < 0:
            expected = f"{-deviation.expected} fewer"
        return f"{describe_quantity(quantity, deviation.actual)} instead of {expected}"

    actual = next(iter(deviation.other_values), "")
    if quantity.measure is Measure.TOTAL:
        actual, expected = _number(deviation.actual), _number(deviation.expected)
    elif quantity.measure is Measure.FILLED and deviation.actual < deviation.expected:
        actual, expected = "", "a value"
    elif quantity.measure is Measure.VALUE and deviation.actual > deviation.expected:
        actual, expected = quantity.value, "another value"
    else:
        expected = quantity.value
    actual, expected = _excerpts(actual or "no value", expected or "no value")
    return f"{quantity.column}: {actual} instead of {expected}"


def describe_quantity(quantity: Quantity, number: Decimal) -> str:
    """Return what has happened to a table or a column."""
    if quantity.measure is Measure.ROWS:
        noun = "row" if abs(number) == 1 else "rows"
        change = f"{-number} {noun} fewer" if number < 0 else f"{number} new {noun}"
        return f"{quantity.column}: {change}"
    if quantity.measure is Measure.AMOUNT:
        row = f" ({_shorten(quantity.row, MAX_VALUE_LENGTH)})" if quantity.row else ""
        return f"{quantity.column}{row}: {_number(number, is_signed=True)}"
    return f"{quantity.column}: now {_shorten(quantity.value, MAX_VALUE_LENGTH) or 'empty'}"


def describe_rows(rows: Sequence[RowChange]) -> Iterator[str]:
    """Yield the last few rows, without their empty cells."""
    for row in rows[-MAX_ROWS:]:
        cells = row.after or row.before or {}
        filled = {name: value for name, value in cells.items() if value}
        parts = (value if name.isdigit() else f"{name}={value}" for name, value in filled.items())
        text = PSEUDONYM.sub(r"<masked, hash \1>", ", ".join(parts))
        yield _shorten(f"row of {row.table or row.store}: {text}", MAX_ROW_LENGTH)


def _excerpts(first: str, second: str) -> tuple[str, str]:
    """Shorten two values so that their first difference stays visible."""
    pairs = enumerate(zip(first, second, strict=False))
    start = next((at for at, (a, b) in pairs if a != b), min(len(first), len(second)))
    if start > 2 * CONTEXT_LENGTH:
        first, second = (f"...{text[start - CONTEXT_LENGTH :]}" for text in (first, second))
    return _shorten(first, MAX_VALUE_LENGTH), _shorten(second, MAX_VALUE_LENGTH)


def _shorten(text: str, length: int) -> str:
    return text if len(text) <= length else f"{text[: length - 3]}..."


def _number(number: Decimal, *, is_signed: bool = False) -> str:
    text = f"{number:+.6f}" if is_signed and number else f"{number:.6f}"
    return text.rstrip("0").rstrip(".")
