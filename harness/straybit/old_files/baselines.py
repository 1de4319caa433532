"""The baselines of scans in version 0.2."""

from __future__ import annotations

import msgspec

from straybit_faults.wire import Direction


class _FlipPosition(msgspec.Struct, frozen=True):
    """Where a bit was flipped."""

    kind: str
    direction: Direction
    field: str
    bit: int


class StoredFlip(msgspec.Struct, frozen=True):
    """A flip stored in a baseline file, and the check that detected it."""

    shot: _FlipPosition  # the key in the stored file
    noticed_by: str


class _Baseline(msgspec.Struct, frozen=True):
    flips: tuple[StoredFlip, ...]
    schema: int = 1


_BASELINE = msgspec.json.Decoder(_Baseline)


def read_flips(data: bytes) -> tuple[StoredFlip, ...]:
    """Return the flips in a baseline file of 0.2, or an empty tuple for any other data.

    In 0.2, a baseline stored the detected flips. Later versions store values.
    """
    try:
        baseline = _BASELINE.decode(data)
    except msgspec.MsgspecError:
        return ()
    return baseline.flips if baseline.schema == 1 else ()
