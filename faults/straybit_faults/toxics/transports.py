"""Which toxics and wires work on connections, and which on datagrams.

A wire reads datagrams if it has `open_datagram()`, whose parsers get one datagram in each call.
It may also have `recognises_datagram(data) -> bool`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any

from straybit_faults.toxics import Content, Toxic
from straybit_faults.toxics.delay import Delay
from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.latency import Latency
from straybit_faults.toxics.reorder import Reorder
from straybit_faults.toxics.timeout import Timeout
from straybit_faults.wire import BaseWire, Conversation
from straybit_faults.wires.registry import added_wires, find_wire, load_wires

DATAGRAM = "datagram"
"""The wire for datagrams of any protocol, and its only kind of message."""

_MADE_FOR_DATAGRAMS = ("loss", "delay", "reorder")


def reads_datagrams(wire: BaseWire) -> bool:
    """Return whether a wire describes a protocol on UDP."""
    return wire.name == DATAGRAM or wire.open_datagram is not None


def open_datagram(wire: BaseWire) -> Conversation:
    """Return the parsers for one datagram. Other wires read it like a short stream."""
    return wire.open() if wire.open_datagram is None else wire.open_datagram()


def recognise_datagram(data: bytes) -> str:
    """Return the name of the wire that reads a datagram; `datagram` for an unknown protocol."""
    for name, recognises in _recognisers(added_wires()).items():
        if recognises(data):
            return name
    return DATAGRAM


@lru_cache(1)
def _recognisers(_added: tuple[str, ...]) -> dict[str, Callable[[bytes], bool]]:
    """Return the wires that recognise datagrams. The argument renews the cache for a new wire."""
    return {
        name: wire.recognises_datagram
        for name, wire in load_wires()
        if wire.recognises_datagram is not None
    }


def acts_on_datagrams(toxic: Toxic) -> bool:
    """Return whether a toxic acts on the datagrams of a link that also carries connections."""
    if not isinstance(toxic, Content):
        return isinstance(toxic, Latency | Timeout)
    if isinstance(toxic, Interruption) or toxic.offset is not None:
        return False
    return toxic.wire is None or reads_datagrams(find_wire(toxic.wire))


def acts_on_connections(toxic: Toxic) -> bool:
    """Return whether a toxic acts on TCP connections."""
    if isinstance(toxic, Delay | Reorder):
        return False
    return not isinstance(toxic, Content) or toxic.wire != DATAGRAM


def with_default_aim(kind: str, attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Return a toxic's attributes. Without an aim, a toxic for UDP is aimed at all datagrams."""
    has_aim = attributes.keys() & {"wire", "message", "offset", "text", "find", "burst"}
    if kind not in _MADE_FOR_DATAGRAMS or has_aim:
        return dict(attributes)
    aim: dict[str, Any] = {"wire": DATAGRAM, "message": DATAGRAM}
    if not attributes.keys() & {"rate", "ordinal"}:
        aim["every"] = 1
    return {**aim, **attributes}
