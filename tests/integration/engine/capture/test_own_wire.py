"""A protocol from another package:
one file gives the check everything that it knows about the others.
"""

from __future__ import annotations

import sys
from types import SimpleNamespace
from typing import ClassVar

import pytest

from straybit.apps.scan.pytest.fixture import OwnLink
from straybit.chaos.errors import InvalidTrial
from straybit.engine.capture.addresses import parse_server_address
from straybit.engine.capture.candidates import data_in
from straybit.engine.capture.messages import Capture, CapturedMessage, TrafficReader, is_setup
from straybit.engine.capture.replies import error_in
from straybit.engine.state.sources import source_of
from straybit_faults.traffic import TrafficEvent
from straybit_faults.values import about_wire
from straybit_faults.wire import Direction
from straybit_faults.wires import add_wire, registry

TILL = '''
"""A till: `>` begins what it prints, and the server speaks first."""

from straybit_faults.about import ProtocolInfo
from straybit_faults.numbers import Form
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, number


def stored(url):
    """What the till has in its drawer."""
    yield "drawer", url


WIRE = Framed(
    "till",
    Frames(
        length_size=1,
        length_adds=1,
        little=True,
        parts=(number("length", 1, C.LENGTH), Part("type", 1, C.TYPE)),
        kinds=Kinds(
            1,
            {
                b"h": Kind("hello", (Part("who"),)),
                b"s": Kind("sale", (number("price", 8, form=Form.FLOAT), Part("item"))),
                b"e": Kind("refusal", (Part("code"),), error="code"),
            },
        ),
    ),
    greeting=rb".hTILL",
    setup=["hello"],
    about=ProtocolInfo(schemes={"till": 4711}, usual=("sale", "refusal"), state="till_wire:stored", remedy="count twice"),
)
'''


@pytest.fixture
def till(tmp_path, monkeypatch):
    """The wire, as a user's own package has it."""
    (tmp_path / "till_wire.py").write_text(TILL)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(registry, "_given", {})
    monkeypatch.setattr(registry, "_places", {})
    yield add_wire("till_wire:WIRE")
    registry.find_wire.cache_clear()
    del sys.modules["till_wire"]


def passage(number, direction, data):
    """What a proxy saw."""
    return TrafficEvent(
        seq=number,
        t=float(number),
        proxy="a:b",
        connection=0,
        event="data",
        direction=direction,
        data=data,
    )


def test_messages_errors_and_logins(till):
    """The server speaks first, and its greeting tells the protocol."""
    sale = b"\x0es" + b"=\n\xd7\xa3p\xfd3@" + b"apple"
    sent = [
        passage(0, Direction.DOWN, b"\5hTILL"),
        passage(1, Direction.UP, sale),
        passage(2, Direction.DOWN, b"\6eEMPTY"),
    ]
    hello, sold, refused = TrafficReader().read(sent).messages
    assert [one.wire for one in (hello, sold, refused)] == ["till"] * 3
    assert is_setup(hello)
    assert not is_setup(sold)
    assert [value.name for value in data_in(sold)] == ["price", "item"]
    assert error_in(refused) == "EMPTY"


def test_urls_state_and_advice(till):
    """Its scheme has a port, a wire, and a reader of what the server stores."""
    assert parse_server_address("till://127.0.0.1/") == ("127.0.0.1", 4711)
    assert source_of("till://127.0.0.1/")() == {"drawer": "till://127.0.0.1/"}
    assert about_wire("till").remedy == "count twice"


def test_a_link_knows_the_usual_messages(till, monkeypatch):
    """A link finds the wire and the usual kind of message by itself."""
    monkeypatch.setattr("straybit.apps.scan.pytest.fixture.is_down", lambda *_: False)

    link = OwnLink(Sealed(), "till://127.0.0.1/", [], wire=None, seed=1)
    assert (link.wire, link.flip(field="price").aim["message"]) == ("till", "sale")


class Sealed:
    """Links on which the client has begun to use TLS."""

    wires: ClassVar[dict[str, str]] = {}
    server = SimpleNamespace(missed=lambda _: "")

    def through(self, *_: object) -> tuple[str, int]:
        return ("127.0.0.1", 1)

    def names(self, _: object) -> frozenset[str]:
        return frozenset({"a"})

    def arm_at(self, *_: object) -> None:
        """Accept any flip."""

    def receipt(self) -> None:
        """Return none: nothing could be flipped."""

    def exchange(self, _: float) -> Capture:
        one = CapturedMessage(
            link="a",
            wire="mysql",
            direction="up",
            connection=0,
            kind="application_data",
            identity="x",
            data=b"",
        )
        return Capture((one,))


def test_an_encrypted_connection_says_how_to_avoid_that(monkeypatch):
    """PyMySQL uses TLS without being asked, if the server offers it."""
    monkeypatch.setattr("straybit.apps.scan.pytest.fixture.is_down", lambda *_: False)
    link = OwnLink(Sealed(), "mysql://127.0.0.1/", [], wire=None, seed=1)
    with pytest.raises(InvalidTrial, match="ssl_disabled=True"), link.flip("SELECT *"):
        """Nothing is sent."""
