"""Wires, one protocol per module.

A wire is loaded through the entry point group `straybit.wires` when a toxic names it.
"""

from straybit_faults.wires.registry import (
    UnknownWireError,
    add_wire,
    find_wire,
    recognise_wire,
    wire_names,
)

__all__ = ["UnknownWireError", "add_wire", "find_wire", "recognise_wire", "wire_names"]
