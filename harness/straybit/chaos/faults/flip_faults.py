"""Turn the flips of a trial into its faults."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.flips import AT_WRITE, check_flip, require_flips
from straybit.chaos.faults.link_fault import LinkFault
from straybit.chaos.faults.write_flip import WriteFlip
from straybit.chaos.instruments import InstrumentedSystem
from straybit_faults.flip import Flip


def link_faults(system: InstrumentedSystem, flips: Sequence[Flip]) -> list[Fault]:
    """Return a fault for each flip.

    Raises FlipIdError for an impossible flip, and ValueError if two are the same.
    """
    require_flips(flips)
    for flip in flips:
        check_flip(flip, system.backend.links)
    if len(set(map(str, flips))) < len(flips):
        raise ValueError(
            "two flips of a trial are the same, and the second would undo the first; "
            "remove one of them"
        )
    serial = next(system.backend.serials)
    faults: list[Fault] = []
    for index, flip in enumerate(flips):
        kind = WriteFlip if flip.aim == AT_WRITE else LinkFault
        faults.append(kind(system, flip, f"t{serial:05}-{index}"))
    return faults
