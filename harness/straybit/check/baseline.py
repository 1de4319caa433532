"""Values that were protected once, kept in a file: later runs must find them protected again."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from pathlib import Path

import msgspec

from straybit.capture.candidates import Candidate, ValueKey, value_at
from straybit.check.values import JudgedValue, Protection
from straybit.compat.verdicts import Kept as KeptFlip
from straybit.compat.verdicts import read_flips
from straybit_faults.wire import Direction

SCHEMA = 2


class BaselineValue(msgspec.Struct, frozen=True, order=True):
    """A protected value.

    The test and the port are left out, because they change more often than the product.
    """

    message: str
    direction: Direction
    value: str
    noticed_by: str = ""

    def matches(self, key: ValueKey) -> bool:
        """Return whether that may be the same value, in a message with another key,
        such as `SET cost:*`.
        """
        _, message, direction, name = key
        same_verb = message.partition(" ")[0] == self.message.partition(" ")[0]
        return (direction, name) == (self.direction, self.value) and same_verb


class Baseline(msgspec.Struct, frozen=True):
    """The content of the file."""

    values: tuple[BaselineValue, ...]
    schema: int = SCHEMA


class Compared(msgspec.Struct, frozen=True):
    """Values that are no longer protected, and kept ones that were not found again."""

    lost: tuple[JudgedValue, ...]
    missing: tuple[BaselineValue, ...]


_BASELINE = msgspec.json.Decoder(Baseline)

BaselineReader = Callable[[Sequence[Candidate]], tuple[BaselineValue, ...]]
"""Returns the kept values.

An old file names bits instead, which are looked up in the messages of this run.
"""


def read_baseline(path: Path) -> BaselineReader | None:
    """Return a function that returns the kept values; None if there is no such file.

    Raises ValueError.
    """
    try:
        data = path.read_bytes()
        flips = read_flips(data)
        if flips:
            return lambda targets: _values_of(flips, targets)
        found = _BASELINE.decode(data)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.MsgspecError) as error:
        raise ValueError(
            f"the baseline {path} cannot be read: {error}; delete it to make a new one"
        ) from error
    if found.schema != SCHEMA:
        raise ValueError(
            f"the baseline {path} has schema {found.schema}, not {SCHEMA}; "
            "delete it to make a new one"
        )
    return lambda _: found.values


def _values_of(
    flips: Iterable[KeptFlip], targets: Sequence[Candidate]
) -> tuple[BaselineValue, ...]:
    """Return the values that hold these bits.

    A bit of anything else, such as the name of a command, is left out.
    """
    found: dict[tuple[str, Direction, str], str] = {}
    for flip in flips:
        shot = flip.shot
        same = [
            one for one in targets if (one.kind, one.sent.direction) == (shot.kind, shot.direction)
        ]
        for name in (
            {value_at(one.sent, shot.field, shot.bit, one.values) for one in same}
            if same
            else {shot.field}
        ):
            if name:
                found.setdefault((shot.kind, shot.direction, name), flip.noticed_by)
    return tuple(BaselineValue(*key, noticed_by) for key, noticed_by in sorted(found.items()))


def write_baseline(path: Path, values: Iterable[JudgedValue]) -> int:
    """Store the protected values; return their number. Without any, write no file."""
    kept = {
        (one.shot.kind, one.shot.direction, one.name): one.noticed_by
        for one in values
        if one.verdict is Protection.PROTECTED
    }
    if kept:
        path.parent.mkdir(parents=True, exist_ok=True)
        content = Baseline(
            tuple(sorted(BaselineValue(*key, noticed_by) for key, noticed_by in kept.items()))
        )
        path.write_bytes(msgspec.json.format(msgspec.json.encode(content), indent=1) + b"\n")
    return len(kept)


def compare(
    baseline: Sequence[BaselineValue],
    values: Sequence[JudgedValue],
    pending: Collection[BaselineValue] = (),
) -> Compared:
    """Find each kept value again:
    by message and name, else in a message with another key that no kept value has.

    `pending` values may not have been flipped yet,
    so a message with another key cannot show that they are lost.
    """
    known = {(one.message, one.direction) for one in baseline}
    lost: dict[ValueKey, JudgedValue] = {}
    missing = []
    for kept in baseline:
        same = [one for one in values if kept.matches(one.shot.value_key)]
        exact = [one for one in same if one.shot.kind == kept.message]
        found = exact or [one for one in same if (one.shot.kind, one.shot.direction) not in known]
        if any(one.verdict is Protection.PROTECTED for one in found):
            continue
        if exact or (found and kept not in pending):
            lost |= {one.shot.value_key: one for one in found}
        else:
            missing.append(kept)
    return Compared(tuple(lost.values()), tuple(missing))
