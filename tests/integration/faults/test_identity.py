"""Aiming by identity: patterns, their spelling in flip ids,
and flips that other traffic cannot move.
"""

from __future__ import annotations

import re
import shlex
from typing import Any
from urllib.parse import quote, urlsplit

import pytest
import requests
from alphabet import UNICODE
from hypothesis import example, given
from hypothesis import strategies as st

from straybit.testing import Connection
from straybit_faults.flip import DataAim, FieldAim, Flip, Link
from straybit_faults.identity import matches
from straybit_faults.wire import Direction
from straybit_faults.wires import find_wire


@pytest.mark.parametrize(
    ("pattern", "identity", "does"),
    [
        ("SET order:7", "SET order:7", True),
        ("SET order:7", "SET order:77", False),
        ("SET order:*", "SET order:", True),
        ("SET order:*", "GET order:7", False),
        ("* order:7", "DEL order:7", True),
        ("*a*b*", "xxaxxbxx", True),
        ("*a*b*", "xxbxxaxx", False),
        ("ab*ba", "aba", False),
        ("GET /?x=[1]", "GET /?x=[1]", True),
        ("GET /?", "GET /a", False),
        ("*", "a\nb", True),
    ],
)
def test_patterns(pattern: str, identity: str, does: bool) -> None:
    """`*` is any text, and nothing else is special."""
    assert matches(pattern, identity) is does


def test_a_pattern_takes_linear_time() -> None:
    """Matching is fast for any number of stars,
    which matters because identities come from the network.
    """
    assert not matches("*a" * 50 + "*b", "a" * 50_000)


@given(st.text(UNICODE, min_size=1), st.booleans())
@example("PUT /bucket/key", True)
@example("GET /", False)
@example("GET /a//b/../c/./.d/ ~x+y@z%41*", False)
def test_a_flip_id_carries_any_identity(identity: str, whole: bool) -> None:
    """A flip id with any identity parses back unchanged, is safe in a shell,
    and survives URL libraries.
    """
    flip = Flip.parse("1/a:b/up/request/0/" + ("swap" if whole else "body/1+2/repair/control"))
    flip = Flip(
        flip.link,
        flip.direction,
        type(flip.aim)(**{**_fields(flip.aim), "identity": identity}),
        flip.control,
    )
    text = str(flip)
    assert Flip.parse(text) == flip
    assert shlex.quote(text) == text.replace("~", "~") or re.fullmatch(
        r"[\w./:+=@~-]+", text, re.ASCII
    )
    url = requests.Request("GET", f"http://host/{text}").prepare().url
    assert urlsplit(str(url)).path == f"/{text}" == quote(f"/{text}", safe="/:+=@")


@pytest.mark.parametrize(
    ("aim", "text"),
    [
        (FieldAim("m", 0, "header.:path", (1,)), "header.:path/1"),
        (FieldAim("m", 0, "$set.größe a/b", (1,)), "~24set.gr~C3~B6~C3~9Fe+a~2Fb/1"),
        (DataAim("m", 0, "drop_header:x_sum.1"), "drop_header:x_sum.1"),
        (DataAim("m", 0, "drop_header:x!"), "drop_header:x~21"),
    ],
)
def test_a_flip_id_carries_any_field(aim: Any, text: str) -> None:
    """Names of fields and headers come from the network, and are written like identities."""
    flip = Flip(Link("a", "b"), Direction.UP, aim)
    assert str(flip) == f"1/a:b/up/m/0/{text}"
    assert Flip.parse(str(flip)) == flip


def _fields(aim: Any) -> dict[str, Any]:
    return {name: getattr(aim, name) for name in aim.__struct_fields__}


def test_flip_ids_are_readable() -> None:
    """A flip id with an identity stays readable in reports."""
    aim = FieldAim("request", 0, "body", (12,), identity="PUT /photos/*.jpg")
    flip = Flip(Flip.parse("1/a:b/up/at/0/0/0").link, Direction.UP, aim)
    assert str(flip) == "2/a:b/up/request=PUT+/photos/@.jpg/0/body/12"


def test_a_flip_by_identity_is_not_moved_by_other_traffic(upstream: Any, proxy: Any) -> None:
    """The second `SET order:*` is hit, whatever passes on other connections,
    and again by its receipt's flip id.
    """
    aim = {
        "wire": "resp",
        "message": "command",
        "identity": "SET order:*",
        "ordinal": 1,
        "field": "arg2",
        "bit": 0,
    }
    for attempt in range(2):
        proxy.add_toxic(upstream.name, "bitflip", aim)
        (one, far), (two, away) = upstream.connect(), upstream.connect()
        said = []
        for client, server, text in (
            (one, far, b"PING"),
            (two, away, b"SET user:1 @"),
            (one, far, b"SET order:1 @"),
            (two, away, b"GET order:1"),
            (two, away, b"set order:2 @"),
            (one, far, b"SET order:3 @"),
        ):
            client.sendall(text + b"\r\n")
            said.append(server.recv(100).removesuffix(b"\r\n"))
        assert said[4] == b"set order:2 A"
        assert b"".join(said).count(b"A") == 1
        receipt = proxy.receipts(upstream.name)[attempt]
        assert receipt.flip == f"2/{upstream.name}/up/command=SET+order:@/1/arg2/0"
        proxy.remove_toxic(upstream.name, "bitflip_upstream")
        again = Flip.parse(receipt.flip).aim
        assert isinstance(again, FieldAim)
        aim |= {"identity": again.identity, "ordinal": again.ordinal}


def test_a_reply_has_the_identity_of_its_command() -> None:
    """A reply has its command's identity and a push has its own;
    after SUBSCRIBE, replies have none.
    """
    connection = Connection(find_wire("resp"))
    connection.up.feed(b"*3\r\n$3\r\nset\r\n$7\r\norder:7\r\n$1\r\n1\r\nPING\r\nGET order:7\r\n")
    replies: Any = connection.down.feed(
        b"+OK\r\n>3\r\n+message\r\n+news\r\n+x\r\n+PONG\r\n$1\r\n1\r\n+more\r\n"
    )
    assert [reply.identity for reply in replies] == [
        "SET order:7",
        "MESSAGE news",
        "PING",
        "GET order:7",
        None,
    ]
    connection.up.feed(b"SUBSCRIBE news\r\nPING\r\n")
    (reply,) = connection.down.feed(b"*3\r\n+subscribe\r\n+news\r\n:1\r\n")
    assert reply.identity is None
