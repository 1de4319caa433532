"""The lines of advice that a run's short answer repeats."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Self

from straybit.quoting.excerpts import one_line


class CauseLine(str):
    """Its `text` follows a `label`, and `where` it applies, as in `Likely cause in db`."""

    __slots__ = ("text",)
    text: str

    def __new__(cls, text: str, where: str = "", *, label: str = "Likely cause") -> Self:
        """Without a label, the text is a whole sentence."""
        line = super().__new__(cls, one_line(f"{label}{where}: {text}" if label else text))
        line.text = text
        return line


class RemedyLine(str):
    """For the cause before it."""

    __slots__ = ()

    def __new__(cls, text: str) -> Self:
        """Begin it as all remedies do."""
        return super().__new__(cls, f"To prevent it: {text}")


class AsideLine(str):
    """Goes on after a remedy, as with the lines to add, or with a reason to do without it."""

    __slots__ = ()


def possible_cause(text: str, where: str = "") -> CauseLine:
    """Return the line for a cause that the evidence neither shows nor rules out."""
    return CauseLine(text, where, label="Possible cause")


def remedy_lines(remedy: str) -> Iterator[str]:
    """Yield the lines of a remedy that may have several."""
    first, *more = remedy.split("\n")
    yield RemedyLine(first)
    yield from map(AsideLine, more)
