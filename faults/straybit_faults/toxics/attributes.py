"""Reads the attributes of a toxic as a client sends them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import msgspec

from straybit_faults.names import suggest_alternatives
from straybit_faults.toxics import TOXICS, Content, Toxic
from straybit_faults.wire import Direction

_AIMS = frozenset({*Content.__struct_fields__, "path"}) - {"rate", "seed"}
"""The attributes that aim a toxic. Clients of Toxiproxy may send a `rate` with any toxic."""

_AIMED_INSTEAD = {
    "bandwidth": "stall",
    "latency": "stall (on a udp link, delay)",
    "limit_data": "truncate",
    "reset_peer": "disconnect",
    "slicer": "stall",
    "slow_close": "stall",
    "timeout": "stall or outage (on a udp link, loss)",
}
"""For each toxic that acts on all bytes, the most similar one that can be aimed."""


def refuse_aim(kind: str, names: Iterable[str]) -> None:
    """Raise ValueError if one of the attributes `names` is an aim that the toxic cannot follow."""
    if issubclass(TOXICS[kind], Content):
        return
    aims = ", ".join(name for name in names if name in _AIMS)
    if not aims:
        return
    instead = _AIMED_INSTEAD.get(kind)
    advice = "leave that out" if instead is None else f"to aim at a message, use {instead}"
    raise ValueError(f"{kind} acts on all bytes and cannot be aimed by {aims}; {advice}")


def read_attributes(kind: str, values: dict[str, Any], direction: Direction) -> Toxic:
    """Return the attributes of a toxic of type `kind` that acts on data travelling in `direction`.

    Unknown attributes of Toxiproxy's own toxics are ignored, as in Toxiproxy, except for aims.
    Raises ValueError for any other attribute that could never take effect.
    """
    record = TOXICS[kind]
    refuse_aim(kind, (name for name, value in values.items() if value is not None))
    for name, value in values.items():
        if name in record.__struct_fields__:
            if not _fits(value):
                raise ValueError(f"{name} must fit in 64 bits")
        elif issubclass(record, Content):
            raise ValueError(
                f"{kind} has no attribute {name!r}; "
                f"{suggest_alternatives(name, record.__struct_fields__)}"
            )
    try:
        toxic = msgspec.convert(values, record)
    except msgspec.ValidationError as error:  # no ValueError in old versions of msgspec
        raise ValueError(str(error)) from None
    toxic.check(direction)
    return toxic


def _fits(value: object) -> bool:
    """Return whether all integers fit in 64 bits, as Toxiproxy requires."""
    if isinstance(value, list):
        return all(_fits(item) for item in value)
    return not isinstance(value, int) or -(1 << 63) <= value < 1 << 63
