"""Finds wires by name.

Wires are either installed, as entry points of the group `straybit.wires`, or added at runtime.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache
from importlib.metadata import EntryPoint, entry_points

from straybit_faults.names import suggest_alternatives
from straybit_faults.wire import BaseWire, Wire
from straybit_faults.wires.adapters import complete_wire, unwrap

GROUP = "straybit.wires"

_given: dict[str, BaseWire] = {}
_places: dict[str, str] = {}


class UnknownWireError(ValueError):
    """Raised for a wire that is not installed or cannot be loaded."""


def wire_names() -> list[str]:
    """Return the names of all wires, sorted."""
    return sorted({*_given, *_installed()})


@cache
def _installed() -> dict[str, EntryPoint]:
    return {entry.name: entry for entry in entry_points(group=GROUP)}


def add_wire(where: str) -> Wire:
    """Register the wire at `MODULE:ATTR` under its name.

    It becomes available in this process and in the proxies that it starts later.
    Raises UnknownWireError.
    """
    wire = _load(EntryPoint("", where, GROUP))
    _given[wire.name] = wire
    _places[wire.name] = where
    find_wire.cache_clear()
    return unwrap(wire)


def added_wires() -> tuple[str, ...]:
    """Return the places, `MODULE:ATTR`, of the wires that were added in this process."""
    return tuple(_places.values())


@cache
def find_wire(name: str) -> BaseWire:
    """Return the wire called `name`, with all optional members. Raises UnknownWireError."""
    if name in _given:
        return _given[name]
    entry = _installed().get(name)
    if entry is None:
        raise UnknownWireError(
            f"there is no wire {name!r}; "
            f"{suggest_alternatives(name, wire_names(), 'installed are')}"
        )
    return _load(entry)


def load_wires() -> Iterator[tuple[str, BaseWire]]:
    """Yield every wire with its name, except those that cannot be loaded."""
    for name in wire_names():
        with suppress(UnknownWireError):
            yield name, find_wire(name)


@cache
def broken_wires() -> Mapping[str, str]:
    """Return why each installed wire that cannot be loaded fails, by its name."""
    problems = {}
    for name, entry in _installed().items():
        try:
            _load(entry)
        except UnknownWireError as error:
            problems[name] = str(error)
    return problems


def recognise_wire(opening: bytes, greeting: bytes = b"") -> str | None:
    """Return the name of the wire that matches the start of a connection, or None.

    `opening` holds the first bytes that the caller sent, at most 1 KiB,
    and `greeting` what the callee sent before them, if it spoke first.
    The longest match wins, because one protocol may be built on another.
    A wire that cannot be loaded is skipped.
    """
    for is_greeting, start in ((True, greeting), (False, opening)):
        lengths = {}
        for name, wire in load_wires() if start else ():
            pattern = wire.greeting if is_greeting else wire.opening
            if pattern and (match := re.match(pattern, start, re.DOTALL)):
                lengths[name] = match.end()
        if lengths:
            return max(lengths, key=lengths.__getitem__)
    return None


def _load(entry: EntryPoint) -> BaseWire:
    try:
        wire: Wire = entry.load()
        completed = complete_wire(wire)
        re.compile(completed.opening)
        re.compile(completed.greeting)
    except Exception as error:
        advice = "" if entry.dist else "; give MODULE:ATTR"
        raise UnknownWireError(f"wire {entry.value!r} cannot be loaded: {error}{advice}") from error
    missing = [name for name in vars(Wire) if not name.startswith("_") and not hasattr(wire, name)]
    if missing:
        raise UnknownWireError(
            f"wire {entry.value!r} cannot be loaded: a wire needs {', '.join(missing)}"
        )
    return completed
