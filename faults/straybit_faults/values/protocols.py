"""What the installed wires know about their protocols."""

from __future__ import annotations

from straybit_faults.about import ProtocolInfo
from straybit_faults.wires.registry import find_wire, load_wires


def about_wire(name: str) -> ProtocolInfo:
    """Return what is known about the protocol that a wire describes. Raises UnknownWireError."""
    return find_wire(name).about or ProtocolInfo()


def known_schemes() -> dict[str, tuple[str, int]]:
    """Return the schemes of URLs, such as `mysql`, each with its wire and its usual port."""
    return {
        scheme: (name, port)
        for name, _ in load_wires()
        for scheme, port in about_wire(name).schemes.items()
    }
