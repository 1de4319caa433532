"""Optional members: straybit's wires inherit the defaults, and a user's get them filled in."""

from copy import deepcopy
from dataclasses import dataclass, replace
from types import SimpleNamespace

import pytest

from straybit.testing import read_messages
from straybit_faults.wire import BaseParser, BaseWire, Direction, Message
from straybit_faults.wires import framed, nats
from straybit_faults.wires.adapters import complete_parser, complete_wire, unwrap
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.registry import load_wires

WIRE_OPTIONS = (
    "about anywhere errors greeting has_short_connections open_datagram opening "
    "recognises_datagram setup unasked"
)
PARSER_OPTIONS = "exchange_skimmer is_open measure_rows pass_over row_kinds skim stop unanswered"


def test_built_in_wires_need_no_adapter():
    """They inherit from the base classes, so mypy checks their optional members."""
    for wire in (unwrap(wire) for _, wire in load_wires()):
        if not type(wire).__module__.startswith("straybit_"):
            continue
        assert isinstance(wire, BaseWire)
        for conversation in (wire.open(), (wire.open_datagram or wire.open)()):
            assert isinstance(conversation.up, BaseParser)
            assert isinstance(conversation.down, BaseParser)
        if session := vars(wire).get("session"):
            assert isinstance(session(), BaseSession)


@pytest.mark.parametrize("name", WIRE_OPTIONS.split())
def test_a_member_of_a_wire_is_kept_or_filled_in(name):
    """Users' wires have these names, so they cannot change."""
    assert getattr(complete_wire(SimpleNamespace(**{name: "own"})), name) == "own"
    assert not getattr(complete_wire(SimpleNamespace()), name)


@pytest.mark.parametrize("name", PARSER_OPTIONS.split())
def test_a_member_of_a_parser_is_kept_or_filled_in(name):
    """Users' parsers have these names, so they cannot change."""
    assert getattr(complete_parser(SimpleNamespace(**{name: "own"})), name) == "own"
    assert hasattr(complete_parser(SimpleNamespace()), name)


def test_a_wire_keeps_its_other_attributes():
    """The user's object is not changed, and can be had back."""
    own = SimpleNamespace(version=3)
    wire = complete_wire(own)
    assert wire.version == 3
    assert unwrap(wire) is own
    assert vars(own) == {"version": 3}


def test_a_copy_of_a_parser_has_its_own_state():
    """The filter of replies reads ahead with a copy."""

    class Counting:
        unanswered = 0

        def read(self, data):
            self.unanswered += 1
            return Message("request", len(data), ())

    parser = complete_parser(Counting())
    scout = deepcopy(parser)
    scout.read(b"x")
    assert (parser.unanswered, scout.unanswered) == (0, 1)


class Plain:
    __slots__ = ()

    def name(self, message, text):
        return Message(message.kind, message.size, (), getattr(self, "direction", None))


class Directed(Plain):
    direction = None


@dataclass(frozen=True)
class Frozen(Plain):
    direction: Direction | None = None


@pytest.mark.parametrize(("wire", "data"), [(framed.WIRE, b"\0\0\0\1x"), (nats.WIRE, b"PING\r\n")])
@pytest.mark.parametrize(
    ("session", "directions"),
    [(Plain, [None, None]), (Directed, ["up", "down"]), (Frozen, ["up", "down"])],
)
def test_a_session_gets_the_direction_if_it_has_that_attribute(wire, data, session, directions):
    """One without it is left alone."""
    messages = read_messages(replace(wire, session=session), data, data)
    assert [message.identity for message in messages] == directions
