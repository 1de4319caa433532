"""Reads the attributes of a toxic as a client sends them."""

from __future__ import annotations

from typing import Any

import msgspec

from straybit_faults.names import suggest_alternatives
from straybit_faults.toxics import TOXICS, Content, Toxic
from straybit_faults.wire import Direction


def read_attributes(kind: str, values: dict[str, Any], direction: Direction) -> Toxic:
    """Return the attributes of a toxic of type `kind` that acts on data travelling in `direction`.

    Unknown attributes of Toxiproxy's own toxics are ignored, as in Toxiproxy.
    Raises ValueError for any other attribute that could never take effect.
    """
    record = TOXICS[kind]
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
