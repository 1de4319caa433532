"""Compare two maps and find what got worse. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

import msgspec

from straybit.campaign.map import SCHEMA, Map


class MapError(ValueError):
    """A map cannot be read or compared. The message says why and what to do."""


class FieldChange(msgspec.Struct, frozen=True):
    """Changes in one field, without its owner's name:
    how many bits became or stopped being dangerous, and which.
    """

    field: str
    more: int
    less: int
    bits: tuple[str, ...]

    def __str__(self) -> str:
        parts = [f"+{self.more}" if self.more else "", f"-{self.less}" if self.less else ""]
        one = self.more + self.less == 1
        return (
            f"{' and '.join(filter(None, parts))} dangerous bit{'' if one else 's'} in "
            f"`{self.field}`"
        )


class Diff(msgspec.Struct, frozen=True):
    """All changes, the worst first.

    `partial` has a line for each map that did not try every bit.
    """

    changes: tuple[FieldChange, ...]
    partial: tuple[str, ...] = ()

    @property
    def worse(self) -> bool:
        """Whether any bit became dangerous."""
        return any(change.more for change in self.changes)


def read_map(path: Path) -> Map:
    """Read a map.json, given its path or a campaign's folder. Raises MapError."""
    file = path / "map.json" if path.is_dir() else path
    try:
        data = file.read_bytes()
    except OSError as error:
        raise MapError(
            f"{file} cannot be read ({error.strerror}): name a campaign's folder or its map.json"
        ) from None
    try:
        schema = _SCHEMA.decode(data).schema
        if schema != SCHEMA:
            raise MapError(f"{file} has schema {schema}, and this straybit reads {SCHEMA}")
        return _MAP.decode(data)
    except msgspec.MsgspecError as error:
        raise MapError(
            f"{file} is not a map ({error}): name a campaign's folder or its map.json"
        ) from None


class _Schema(msgspec.Struct):
    schema: int


_SCHEMA = msgspec.json.Decoder(_Schema)
_MAP = msgspec.json.Decoder(Map)


def newly_dangerous(old: Map | None, new: Map) -> frozenset[tuple[str, int]]:
    """Return the bits, as (field, bit), that are dangerous in `new` but not in `old`.

    Without `old`, return all.
    A bit that `old` did not try is left out, unless `old` does not have the field at all.
    """
    safe = (
        {row.name: {cell.bit for cell in row.cells if not cell.dangerous} for row in old.fields}
        if old
        else {}
    )
    dangerous = [(row.name, cell.bit) for row in new.fields for cell in row.cells if cell.dangerous]
    return frozenset(
        (field, bit) for field, bit in dangerous if field not in safe or bit in safe[field]
    )


def check_comparable(old: Map, message: str) -> None:
    """Raise MapError unless `old` is a map of the same kind of message as `message`,
    written as in `Map.message`.
    """
    if _kind(old.message) != _kind(message):
        raise MapError(
            f"{old.message} and {message} are different kinds of message; compare maps of one kind"
        )


def compare(old: Map, new: Map) -> Diff:
    """Return which bits became dangerous from `old` to `new`,
    and which stopped being dangerous, by field.

    Only bits that both maps tried are compared.
    If only one map has a field, all its dangerous bits count.
    Raises MapError if the maps are of different kinds of messages.
    """
    check_comparable(old, new.message)
    more, less = newly_dangerous(old, new), newly_dangerous(new, old)
    names = sorted({_bare(field) for field, _ in more | less})
    changes = [_change(name, more, less) for name in names]
    partial = tuple(
        (
            f"{name} is partial: it tried {found.tried} of {found.bits} bits, "
            "and only those that both tried are compared"
        )
        for name, found in (("old", old), ("new", new))
        if found.tried < found.bits
    )
    return Diff(
        tuple(sorted(changes, key=lambda change: (-change.more, change.less, change.field))),
        partial,
    )


def _change(
    name: str, more: Iterable[tuple[str, int]], less: Iterable[tuple[str, int]]
) -> FieldChange:
    worse = sorted(bit for bit in more if _bare(bit[0]) == name)
    better = sorted(bit for bit in less if _bare(bit[0]) == name)
    where = tuple(
        f"{sign}{field}/{bit}"
        for sign, bits in (("+", worse), ("-", better))
        for field, bit in bits
    )
    return FieldChange(name, len(worse), len(better), where)


def _kind(message: str) -> str:
    return message.split("/")[2]


def _bare(field: str) -> str:
    return field.rpartition(".")[2]
