"""The baseline file: protected values that must stay protected in later runs."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from pathlib import Path

import msgspec

from straybit.apps.scan.values import JudgedValue, Protection
from straybit.disk import replace_file
from straybit.engine.capture.candidates import Candidate, ValueKey, value_at
from straybit.engine.capture.message_names import FORMERLY_UNKNOWN_WIRES, UNKNOWN_NAME
from straybit.inputs.files import read_json_bytes
from straybit.old_files.baselines import StoredFlip, read_flips
from straybit.quoting.gate import mask_data
from straybit_faults.values import plausible_bits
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
        """Return whether `key` may name this value. `SET price:*` may have become `SET cost:*`."""
        _, message, direction, name = key
        is_same_verb = message.partition(" ")[0] == self.message.partition(" ")[0]
        return is_same_verb and direction == self.direction and name == self.value


class _BaselineFile(msgspec.Struct, frozen=True):
    """The content of the file.

    `data_excludes` names wires that a message called `data` cannot belong to.
    Version 0.4 did not write it.
    """

    values: tuple[BaselineValue, ...]
    schema: int = SCHEMA
    data_excludes: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET


class Comparison(msgspec.Struct, frozen=True):
    """Values that are no longer protected, and those of the baseline that were not found again."""

    lost: tuple[JudgedValue, ...]
    missing: tuple[BaselineValue, ...]


_BASELINE_DECODER = msgspec.json.Decoder(_BaselineFile)

BaselineReader = Callable[[Sequence[Candidate]], tuple[BaselineValue, ...]]
"""Returns the values of a baseline.

An old file names bits instead, which are looked up in the messages of this run.
"""

_NoticedBy = dict[tuple[str, Direction, str], str]
"""What noticed the flips in a value, by message, direction and name."""


class StoredCheckBaseline(msgspec.Struct, frozen=True):
    """The `BaselineReader` of a file.

    `has_former_data` means that it has a message `data`, whose protocol may have a wire by now.
    """

    reader: BaselineReader
    has_former_data: bool

    def __call__(self, targets: Sequence[Candidate]) -> tuple[BaselineValue, ...]:
        """Return the values of the baseline."""
        return self.reader(targets)


def read_baseline(path: Path) -> StoredCheckBaseline | None:
    """Read a baseline; return None if there is no such file. Raises ValueError."""
    advice = "delete it to make a new one"
    try:
        content = read_json_bytes(path)
        if flips := read_flips(content):
            return StoredCheckBaseline(
                lambda targets: _values_hit_by(flips, targets),
                has_former_data=any(flip.shot.kind == UNKNOWN_NAME for flip in flips),
            )
        baseline = _BASELINE_DECODER.decode(content)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.MsgspecError) as error:
        raise ValueError(f"the baseline {path} cannot be read: {error}; {advice}") from error
    if baseline.schema != SCHEMA:
        raise ValueError(
            f"the baseline {path} has schema {baseline.schema}, not {SCHEMA}; {advice}"
        )
    return StoredCheckBaseline(
        lambda targets: _with_current_names(baseline.values, targets),
        has_former_data=_has_data(baseline.values) and baseline.data_excludes is msgspec.UNSET,
    )


def _has_data(values: Iterable[BaselineValue]) -> bool:
    return any(value.message == UNKNOWN_NAME for value in values)


def _with_current_names(
    stored: Iterable[BaselineValue], targets: Sequence[Candidate]
) -> tuple[BaselineValue, ...]:
    """Replace the names of version 0.3. A value that is now decoded may have become several."""
    current: dict[tuple[str, Direction, str], BaselineValue] = {}
    for value in stored:
        for name in _current_names(value, targets) or [value.value]:
            renamed = msgspec.structs.replace(value, value=name)
            current.setdefault((value.message, value.direction, name), renamed)
    return tuple(current.values())


def _current_names(stored: BaselineValue, targets: Sequence[Candidate]) -> list[str]:
    similar = [target for target in targets if stored.matches((*target.row, stored.value))]
    exact = [target for target in similar if target.kind == stored.message]
    names: set[str] = set()
    for target in exact or similar:
        # Version 0.3 left out what varies, so its baselines promise nothing about that.
        varying = {value.leaf.name for value in target.moving if value.varies}
        for leaf in target.all_values:
            was_named_so = leaf.former == stored.value and leaf.name not in varying
            if leaf.name in names or not (was_named_so or leaf.name == stored.value):
                continue
            if any(True for _ in plausible_bits(target.sent, leaf)):
                names.add(leaf.name)
    return sorted(names)


def _values_hit_by(
    flips: Iterable[StoredFlip], targets: Sequence[Candidate]
) -> tuple[BaselineValue, ...]:
    """Return the values that hold these bits."""
    noticed_by: _NoticedBy = {}
    for flip in flips:
        for name in _value_names(flip, targets):
            noticed_by.setdefault((flip.shot.kind, flip.shot.direction, name), flip.noticed_by)
    return _sorted_values(noticed_by)


def _value_names(flip: StoredFlip, targets: Sequence[Candidate]) -> set[str]:
    """Return the names of the values that contain a bit. A bit in a command's name is in none."""
    place = flip.shot
    same_kind = [
        target
        for target in targets
        if target.kind == place.kind and target.sent.direction == place.direction
    ]
    if not same_kind:
        return {place.field}  # so that it is reported as missing
    names = {
        value_at(target.sent, place.field, place.bit, target.all_values) for target in same_kind
    }
    return names - {""}


def _sorted_values(noticed_by: _NoticedBy) -> tuple[BaselineValue, ...]:
    return tuple(BaselineValue(*key, check) for key, check in sorted(noticed_by.items()))


def write_baseline(path: Path, values: Iterable[JudgedValue]) -> int:
    """Store the protected values, and return their number. If there are none, skip the file."""
    noticed_by: _NoticedBy = {}
    for value in values:
        if value.verdict is Protection.PROTECTED:
            noticed_by[value.planned.kind, value.planned.direction, value.name] = value.noticed_by
    if noticed_by:
        baseline = _BaselineFile(_sorted_values(noticed_by))
        if _has_data(baseline.values):
            baseline = msgspec.structs.replace(baseline, data_excludes=FORMERLY_UNKNOWN_WIRES)
        content = msgspec.json.encode(mask_data(baseline))
        path.parent.mkdir(parents=True, exist_ok=True)
        replace_file(path, msgspec.json.format(content, indent=1) + b"\n")
    return len(noticed_by)


def compare(
    baseline: Sequence[BaselineValue],
    values: Sequence[JudgedValue],
    pending: Collection[BaselineValue] = (),
) -> Comparison:
    """Find each value of the baseline again, in the same message or else in a renamed one.

    A message counts as renamed if it has the same verb, and the baseline does not know it.
    `pending` values may not have been flipped yet, so a renamed message cannot prove them lost.
    """
    known_messages = {(expected.message, expected.direction) for expected in baseline}
    lost: dict[ValueKey, JudgedValue] = {}
    missing = []
    for expected in baseline:
        similar = [value for value in values if expected.matches(value.planned.value_key)]
        exact = [value for value in similar if value.planned.kind == expected.message]
        renamed = [
            value
            for value in similar
            if (value.planned.kind, value.planned.direction) not in known_messages
        ]
        matches = exact or renamed
        if any(value.verdict is Protection.PROTECTED for value in matches):
            continue
        if exact or (renamed and expected not in pending):
            lost |= {value.planned.value_key: value for value in matches}
        else:
            missing.append(expected)
    return Comparison(tuple(lost.values()), tuple(missing))
