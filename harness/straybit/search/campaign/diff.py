"""Compare two maps to find the bits that became dangerous or safe."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

import msgspec

from straybit.inputs.files import read_json_bytes
from straybit.search.campaign.map import SCHEMA, Map


class MapError(ValueError):
    """A map cannot be read or compared. The message says why and what to do."""


class FieldChange(msgspec.Struct, frozen=True):
    """The bits of one field that became dangerous (`more`) or safe (`less`).

    `field` is the name without the owner prefix, such as `version` for `gossip-1.version`.
    """

    field: str
    more: int
    less: int
    bits: tuple[str, ...]

    def __str__(self) -> str:
        counts = []
        if self.more:
            counts.append(f"+{self.more}")
        if self.less:
            counts.append(f"-{self.less}")
        noun = "bit" if self.more + self.less == 1 else "bits"
        return f"{' and '.join(counts)} dangerous {noun} in `{self.field}`"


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


def map_file(path: Path) -> Path:
    """Return the path of a map, given that path or a campaign's folder."""
    return path / "map.json" if path.is_dir() else path


def read_map(path: Path) -> Map:
    """Read a map.json, given its path or a campaign's folder. Raises MapError."""
    file = map_file(path)
    try:
        data = read_json_bytes(file)
    except OSError as error:
        raise MapError(
            f"{file} cannot be read ({error.strerror}): name a campaign's folder or its map.json"
        ) from None
    except ValueError as error:
        raise MapError(f"{error}; it is not a map") from None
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

    If `old` is None, return all dangerous bits.
    Bits that `old` did not try are skipped. If `old` lacks a field, all its dangerous bits count.
    """
    safe_before: dict[str, set[int]] = {}
    if old is not None:
        for row in old.fields:
            safe_before[row.name] = {cell.bit for cell in row.cells if not cell.dangerous}

    bits: set[tuple[str, int]] = set()
    for row in new.fields:
        dangerous = {cell.bit for cell in row.cells if cell.dangerous}
        if row.name in safe_before:
            dangerous &= safe_before[row.name]
        bits.update((row.name, bit) for bit in dangerous)
    return frozenset(bits)


def check_comparable(old: Map, message: str) -> None:
    """Raise MapError unless `old` is a map of the same kind of message as `message`.

    `message` has the same format as `Map.message`.
    """
    if _message_kind(old.message) != _message_kind(message):
        raise MapError(
            f"{old.message} and {message} are different kinds of message; compare maps of one kind"
        )


def compare(old: Map, new: Map) -> Diff:
    """Return the bits that became dangerous or safe between `old` and `new`, grouped by field.

    Only bits that both maps tried are compared.
    If only one map has a field, all its dangerous bits count.
    Raises MapError if the maps are of different kinds of messages.
    """
    check_comparable(old, new.message)
    worse = newly_dangerous(old, new)
    better = newly_dangerous(new, old)
    names = {_without_owner(field) for field, _ in worse | better}
    changes = [_change(name, worse, better) for name in names]
    changes.sort(key=lambda change: (-change.more, change.less, change.field))

    partial = []
    for name, bit_map in (("old", old), ("new", new)):
        if bit_map.tried < bit_map.bits:
            partial.append(
                f"{name} is partial: it tried {bit_map.tried} of {bit_map.bits} bits, "
                "and only those that both tried are compared"
            )
    return Diff(tuple(changes), tuple(partial))


def _change(
    name: str, worse: Iterable[tuple[str, int]], better: Iterable[tuple[str, int]]
) -> FieldChange:
    added = [f"+{field}/{bit}" for field, bit in sorted(worse) if _without_owner(field) == name]
    removed = [f"-{field}/{bit}" for field, bit in sorted(better) if _without_owner(field) == name]
    return FieldChange(name, len(added), len(removed), (*added, *removed))


def _message_kind(message: str) -> str:
    """Return KIND from `LINK/DIRECTION/KIND/ORDINAL`."""
    return message.split("/")[2]


def _without_owner(field: str) -> str:
    return field.rpartition(".")[2]
