"""Adapters that fill in the optional members of a user's wire, parser or session.

straybit's own inherit the defaults from `BaseWire`, `BaseParser` and `BaseSession`.
A user's need not, so this module looks up their members by name. Other code just uses them.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar, cast

from straybit_faults.wire import BaseParser, BaseWire, Direction, Parser, Wire
from straybit_faults.wires.grammar import BaseSession, Session

T = TypeVar("T")


def _members(base: type) -> set[str]:
    """Return the public names that a class declares."""
    return {name for name in (*base.__annotations__, *vars(base)) if not name.startswith("_")}


_WIRE_MEMBERS = _members(BaseWire)
_PARSER_MEMBERS = _members(BaseParser) - {"unanswered", "is_open"}
_SESSION_MEMBERS = _members(BaseSession) - {"direction"}


def complete_wire(wire: Wire) -> BaseWire:
    """Return `wire`, in an adapter unless it inherits the defaults."""
    return wire if isinstance(wire, BaseWire) else _WireAdapter(wire, _WIRE_MEMBERS)


def complete_parser(parser: Parser) -> BaseParser:
    """Return `parser`, in an adapter unless it inherits the defaults."""
    return parser if isinstance(parser, BaseParser) else _ParserAdapter(parser, _PARSER_MEMBERS)


def complete_session(session: Session) -> BaseSession:
    """Return `session`, in an adapter unless it inherits the defaults."""
    return session if isinstance(session, BaseSession) else _SessionAdapter(session)


def unwrap(completed: T) -> T:
    """Return the object that was completed, for the user's code. It may lack optional members."""
    return cast("T", completed._original) if isinstance(completed, _Adapter) else completed


class _Adapter:
    """Copies those `members` that the original has, so that calls go straight to it."""

    def __init__(self, original: object, members: Iterable[str]) -> None:
        self._original: Any = original
        for name in members:
            if hasattr(original, name):
                setattr(self, name, getattr(original, name))


class _WireAdapter(_Adapter, BaseWire):
    def __getattr__(self, name: str) -> object:
        """Return another attribute of the wire, for a user who calls `find_wire`."""
        return getattr(object.__getattribute__(self, "_original"), name)


class _ParserAdapter(_Adapter, BaseParser):
    """Reads the properties each time, because they change with every message."""

    @property
    def unanswered(self) -> int | None:
        return getattr(self._original, "unanswered", None)

    @property
    def is_open(self) -> bool:
        return getattr(self._original, "is_open", False)


class _SessionAdapter(_Adapter, BaseSession):
    """Passes on the direction only if the session has that attribute."""

    def __init__(self, session: Session) -> None:
        super().__init__(session, _SESSION_MEMBERS)
        self._direction = Direction.UP
        self._has_direction = hasattr(session, "direction")

    @property
    def direction(self) -> Direction:
        return self._direction

    @direction.setter
    def direction(self, direction: Direction) -> None:
        self._direction = direction
        if self._has_direction:
            try:
                self._original.direction = direction
            except AttributeError:  # a frozen dataclass
                vars(self._original)["direction"] = direction
