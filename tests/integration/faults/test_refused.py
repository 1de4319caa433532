"""Toxics that could never change a bit are refused:
a test in which nothing was flipped must not be green.
"""

from __future__ import annotations

import re
from typing import Any

import pytest

from straybit_faults.client import ProxyError

REQUEST = {"wire": "http1", "message": "request", "field": "body", "bit": 0}
COMMAND = {"wire": "resp", "message": "command", "field": "arg1", "bit": 0}
GOSSIP = {"wire": "gossip", "message": "state", "field": "version", "bit": 0}


@pytest.mark.parametrize(
    ("stream", "attributes", "says"),
    [
        (
            "downstream",
            REQUEST,
            "http1 sends 'request' upstream only; downstream it has reply, continue",
        ),
        (
            "upstream",
            {**REQUEST, "message": "reply"},
            "http1 sends 'reply' downstream only; upstream it has request",
        ),
        (
            "upstream",
            {**REQUEST, "message": "reqest"},
            "http1 has no message 'reqest'; did you mean 'request'",
        ),
        ("upstream", {**REQUEST, "wire": "http"}, "there is no wire 'http'; did you mean 'http1'"),
        (
            "upstream",
            {**REQUEST, "field": "bdy"},
            "request of http1 has no field 'bdy'; did you mean 'body'? It has",
        ),
        (
            "upstream",
            {**REQUEST, "field": "status"},
            "has no field 'status'; it has method, target, version",
        ),
        (
            "upstream",
            {**REQUEST, "ordnal": 3},
            "bitflip has no attribute 'ordnal'; did you mean 'ordinal'? It has",
        ),
        ("upstream", {**REQUEST, "repair": True}, "request of http1 has no checksum of its own"),
        (
            "upstream",
            {**REQUEST, "connection": 3},
            "message and connection belong to different ways to aim",
        ),
        ("upstream", {**REQUEST, "control_rate": 0.5}, "control_rate needs a rate"),
        ("upstream", {**REQUEST, "ordinal": 3, "until": 3}, "until 3 leaves no message"),
        (
            "upstream",
            {"offset": 3, "bit": 1, "ordinal": 2},
            "offset and ordinal belong to different ways to aim",
        ),
        (
            "upstream",
            {**COMMAND, "field": "argument"},
            "command of resp has no field 'argument'; it has count, name",
        ),
        (
            "downstream",
            COMMAND,
            "resp sends 'command' upstream only; downstream it has reply, push",
        ),
        (
            "upstream",
            {**GOSSIP, "field": "gossip-1.versoin"},
            "state of gossip has no field 'gossip-1.versoin'",
        ),
        ("upstream", {**GOSSIP, "bit": 64}, "field version has bits 0..63, not 64"),
        (
            "upstream",
            {**GOSSIP, "identity": "x"},
            "messages of gossip have no identity; aim by ordinal",
        ),
    ],
)
def test_what_could_never_match_is_refused(
    upstream: Any, proxy: Any, stream: str, attributes: dict[str, Any], says: str
) -> None:
    """A toxic that could never match is refused with the valid names, and nothing is added."""
    with pytest.raises(ProxyError) as refused:
        proxy.add_toxic(upstream.name, "bitflip", attributes, stream=stream)
    assert "bad request body: " in str(refused.value)
    assert says in str(refused.value)
    assert proxy.proxies()[upstream.name].toxics == []


@pytest.mark.parametrize(
    ("kind", "attributes", "says"),
    [
        (
            "bitflip",
            {**COMMAND, "identity": "set order:*"},
            "begin in capitals, as 'SET key', unlike 'set order:*'",
        ),
        (
            "setbyte",
            {"wire": "gossip", "message": "state", "field": "version", "byte": 8},
            "has bits 0..63, not 64",
        ),
        (
            "drop_header",
            {"wire": "resp", "message": "command", "name": "etag"},
            "resp has no field 'header.etag'",
        ),
        (
            "drop_header",
            {"wire": "http2", "message": "headers", "name": "etag"},
            "headers of http2 are not lines",
        ),
        ("loss", {"wire": "raw", "message": "stream"}, "loss needs whole messages"),
    ],
)
def test_every_kind_of_toxic_is_validated(
    upstream: Any, proxy: Any, kind: str, attributes: dict[str, Any], says: str
) -> None:
    """Toxics for bytes, headers and unending messages are validated too."""
    with pytest.raises(ProxyError, match=re.escape(says)):
        proxy.add_toxic(upstream.name, kind, attributes)


def test_a_link_that_speaks_something_else(proxy: Any) -> None:
    """A toxic of another protocol is refused, also as an update; one that reads anything is not."""
    proxy.populate([("a:http", "127.0.0.1:0", "127.0.0.1:9", "http1")])
    says = "a:http speaks http1, so no message of resp will ever come"
    with pytest.raises(ProxyError, match=says):
        proxy.add_toxic("a:http", "bitflip", COMMAND)
    proxy.add_toxic(
        "a:http",
        "bitflip",
        {"wire": "raw", "message": "stream", "field": "payload", "bit": 0},
        name="raw",
    )
    proxy.add_toxic("a:http", "bitflip", REQUEST, name="flip")
    with pytest.raises(ProxyError, match=says):
        proxy.update_toxic("a:http", "flip", attributes=COMMAND)
    assert proxy.proxies()["a:http"].toxics[-1].attributes == REQUEST
    proxy.delete("a:http")


@pytest.mark.parametrize(
    ("stream", "attributes"),
    [
        ("upstream", {**REQUEST, "field": "header.x-any-name"}),
        ("downstream", {**REQUEST, "message": "continue", "field": "status"}),
        ("upstream", {**COMMAND, "field": "arg17"}),
        ("downstream", {**COMMAND, "message": "reply", "field": "item3"}),
        ("upstream", GOSSIP),
        ("downstream", {**GOSSIP, "field": "gossip-1.version", "repair": True}),
    ],
)
def test_what_can_match_is_let_through(
    upstream: Any, proxy: Any, stream: str, attributes: dict[str, Any]
) -> None:
    """Toxics with open-ended names, owners, or messages that travel both ways are accepted."""
    proxy.add_toxic(upstream.name, "bitflip", attributes, stream=stream)


def test_a_toxic_for_no_connection_is_refused(upstream: Any, proxy: Any) -> None:
    """An empty `connections` list is refused as a mistake of the calling program."""
    with pytest.raises(
        ProxyError, match="connections is empty: leave it out to select all connections"
    ):
        proxy.add_toxic(upstream.name, "bitflip", REQUEST, connections=[])


def test_an_update_is_validated_too(upstream: Any, proxy: Any) -> None:
    """An invalid update is refused, and the toxic stays as it was."""
    proxy.add_toxic(upstream.name, "bitflip", REQUEST)
    with pytest.raises(ProxyError, match="did you mean 'body'"):
        proxy.update_toxic(upstream.name, "bitflip_upstream", attributes={"field": "boddy"})
    (toxic,) = proxy.proxies()[upstream.name].toxics
    assert toxic.attributes == REQUEST


def test_a_toxic_says_how_many_messages_it_matched(upstream: Any, proxy: Any) -> None:
    """`matched` counts the messages that a toxic is aimed at, hit or not,
    and no other kinds or identities.
    """

    def matched() -> int | None:
        return proxy.proxies()[upstream.name].toxics[0].matched

    proxy.add_toxic(upstream.name, "bitflip", {**REQUEST, "identity": "PUT /a*", "ordinal": 5})
    assert matched() == 0
    client, server = upstream.connect()
    for target in (b"/a", b"/b", b"/ab"):
        client.sendall(b"PUT %s HTTP/1.1\r\nContent-Length: 1\r\n\r\n@" % target)
        while not server.recv(100).endswith(b"@"):
            pass
    assert matched() == 2
    proxy.update_toxic(upstream.name, "bitflip_upstream", attributes={"identity": "PUT /b"})
    assert matched() == 0  # it counts anew
