"""What the wire `http1` says when it cannot read on, and what it never holds back."""

import pytest
from talks import heard

from straybit.testing import Connection
from straybit_faults.proxy.reader import UnreadableError
from straybit_faults.wire import Field, FieldClass, Message, Part
from straybit_faults.wires import UnknownWireError, find_wire
from straybit_faults.wires.http1 import MAX_HEAD, MAX_PIPELINED

PUT = b"PUT /b/k HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc"


def read(up: bytes, down: bytes = b"") -> list[Message | Part]:
    """Everything that the parsers of both directions find."""
    connection = Connection(find_wire("http1"))
    return [*connection.up.feed(up), *connection.down.feed(down)]


@pytest.mark.parametrize(
    ("up", "why"),
    [
        (b"\x16\x03\x01\x02\x00", "where a head should be"),
        (b"USER anonymous\r\n", "where a head should be"),
        (b"GET / HTTP/1.1\r\n broken: folded\r\n\r\n", "where a header should be"),
        (b"GET / HTTP/1.1\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\n", "not one number"),
        (b"GET / HTTP/1.1\r\nContent-Length: -3\r\n\r\n", "not one number"),
        (b"POST / HTTP/1.1\r\nContent-Length : 3\r\n\r\n", "receivers disagree"),
        (b"POST / HTTP/1.1\r\nTransfer-Encoding: gzip\r\n\r\n", "not chunked"),
        (b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n", "chunk's size"),
        (b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nabc\r\n", "chunk's size"),
        (b"CONNECT a:1 HTTP/1.1\r\n\r\n", "not HTTP"),
        (b"GET / HTTP/1.1\r\nX: " + b"x" * MAX_HEAD, "a head of more than"),
    ],
)
def test_what_cannot_be_read_is_refused_at_once(up: bytes, why: str) -> None:
    """Unreadable input is refused at once with a reason,
    instead of waiting for the end of the head.
    """
    parser = Connection(find_wire("http1")).up
    with pytest.raises(UnreadableError, match=why):
        _ = [parser.feed(piece) for piece in (up[:7], up[7:])]


def test_a_head_is_held_and_a_body_is_not() -> None:
    """The message is known with its blank line, and then all bytes of its body may pass."""
    parser = Connection(find_wire("http1")).up
    head = PUT.index(b"abc")
    assert [bool(parser.feed(bytes([byte]))) for byte in PUT] == [False] * (head - 1) + [True] + [
        False
    ] * 3
    assert parser.known == len(PUT)


def test_an_upgrade_is_lost() -> None:
    """A connection is unreadable after an upgrade to anything but WebSocket."""
    with pytest.raises(UnreadableError, match="upgrade"):
        read(b"GET / HTTP/1.1\r\nUpgrade: x\r\n\r\n", b"HTTP/1.1 101 Switching Protocols\r\n\r\n")


def test_too_many_requests_without_a_reply_are_read_all_the_same() -> None:
    """After too many unanswered requests, replies cannot be matched,
    but requests are still read.
    """
    connection = Connection(find_wire("http1"))
    assert (
        len(list(connection.up.feed(b"GET / HTTP/1.1\r\n\r\n" * (MAX_PIPELINED + 5))))
        == MAX_PIPELINED + 5
    )
    with pytest.raises(
        UnreadableError, match=f"more than {MAX_PIPELINED} requests without a reply"
    ):
        connection.down.feed(b"HTTP/1.1 200 OK\r\n\r\n")


def test_a_reply_without_length_goes_on_to_the_end() -> None:
    """A reply without a length has a body of unknown length."""
    events = read(b"GET / HTTP/1.0\r\n\r\n", b"HTTP/1.0 200 OK\r\n\r\nabc")
    reply = next(event for event in events if isinstance(event, Message) and event.kind == "reply")
    body = reply.field("body")
    assert body is not None
    assert (reply.size, body.length) == (None, None)
    assert reply.identity == "GET /"


def test_an_unknown_wire_is_refused_with_those_there_are() -> None:
    """The error for an unknown wire lists the installed wires."""
    with pytest.raises(UnknownWireError, match=r"http1.*raw"):
        find_wire("gopher")


WAITS = b"PUT /b/k HTTP/1.1\r\nHost: shop\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n"
REFUSED = b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"


@pytest.mark.parametrize(
    ("answer", "then", "parts", "kinds"),
    [
        (b"HTTP/1.1 100 Continue\r\n\r\n", b"GET", [3], []),
        (b"", b"GET", [3], []),
        (REFUSED, b"GET / HTTP/1.1\r\nHost: shop\r\n\r\n", [0], ["request"]),
        (REFUSED, b"abc", [3], []),
        (
            b"HTTP/1.1 103 Early Hints\r\n\r\n" + REFUSED,
            b"\r\nPUT /c HTTP/1.0\r\nHost: shop\r\n\r\n",
            [0, 2],
            ["request"],
        ),
    ],
)
def test_a_refused_upload_may_have_no_body(
    answer: bytes, then: bytes, parts: list[int], kinds: list[str]
) -> None:
    """The server's answer so far decides whether the next bytes are an upload's body
    or another request.
    """
    connection = Connection(find_wire("http1"))
    (upload,) = connection.up.feed(WAITS)
    assert isinstance(upload, Message)
    assert (upload.size, upload.field("body")) == (len(WAITS), Field("body", len(WAITS), 3))
    connection.down.feed(answer)
    events = connection.up.feed(then)
    assert [event.size for event in events if isinstance(event, Part)] == parts
    assert [event.kind for event in events if isinstance(event, Message)] == kinds


def test_what_may_be_a_body_or_a_request_is_neither() -> None:
    """A client that lost patience may have sent an HTTP request as the body of a refused upload."""
    connection = Connection(find_wire("http1"))
    connection.up.feed(WAITS)
    connection.down.feed(REFUSED)
    with pytest.raises(UnreadableError, match="either its body or the next request"):
        connection.up.feed(b"GET / HTTP/1.1\r\nHost: elsewhere\r\n\r\n")


def test_both_sides_stop_after_an_upgrade() -> None:
    """After an upgrade to an unknown protocol, neither side is parsed,
    even if the client's next bytes look like a request.
    """
    connection = Connection(find_wire("http1"))
    connection.up.feed(b"POST /containers/1/attach HTTP/1.1\r\nUpgrade: tcp\r\n\r\n")
    with pytest.raises(UnreadableError, match="upgrade"):
        connection.down.feed(b"HTTP/1.1 101 UPGRADED\r\n\r\n")
    with pytest.raises(UnreadableError, match="upgrade"):
        connection.up.feed(b"GET / HTTP/1.1\r\n\r\n")


def test_credentials_and_trace_ids_are_no_data() -> None:
    """Neither in a header nor in the target are they flipped, unless a flip names them."""
    target = (
        b"/?access_token=a&apiKey=b&password=c&client_secret=d&X-Goog-Signature=e&sig=f&signal=7"
    )
    headers = b"Authorization: a\r\nCookie: b\r\nX-Api-Key: c\r\ntraceparent: d\r\nX-User: ann\r\n"
    (request,) = heard("http1", b">GET %b HTTP/1.1\r\n%b\r\n" % (target, headers))
    assert request.values == {"signal": b"7"}
    assert [field.name for field in request.fields if field.cls is FieldClass.PAYLOAD] == [
        "header.x-user"
    ]
