"""The fixture `straybit_link`: one specific flip in a system of one's own."""

import socket

import pytest
import redis

from straybit import InvalidTrial
from straybit_faults.flip import FlipIdError


@pytest.fixture
def link(straybit_link, server):
    """A link to the server."""
    return straybit_link(server.connection_url)


@pytest.fixture
def client(link):
    """A client that knows nothing of the link but its URL."""
    with redis.Redis.from_url(link.url, decode_responses=True) as client:
        yield client


def test_the_named_bit_is_flipped_and_no_other(link, client):
    """Only the chosen bit of the named message is flipped, whatever else is sent."""
    with link.flip("SET order:*", field="arg2", bit=1):
        client.set("name", "19.99")
        client.set("order:7", "19.99")
        client.set("order:8", "19.99")
    assert client.mget("name", "order:7", "order:8") == ["19.99", "39.99", "19.99"]


def test_a_reply_can_be_flipped(link, client):
    """A reply can be flipped by naming the identity of its request."""
    client.set("order:7", "19.99")
    with link.flip("GET order:*", field="value", bit=1, reply=True):
        assert client.get("order:7") == "39.99"


def test_a_failing_test_says_what_was_flipped(pytester, run_pytest, server):
    """The report of a failing test describes the flip in the terms in which it was aimed."""
    pytester.makepyfile(f"""
        import redis

        def test_price(straybit_link):
            link = straybit_link("{server.connection_url}")
            with link.flip("SET order:*", field="arg2", bit=8 * 3 + 1):
                redis.Redis.from_url(link.url).set("order:7", "19.99")
            assert False
    """)
    result = run_pytest()
    result.stdout.fnmatch_lines(
        ["*straybit: last flipped bits*", "arg2 of SET order:7, bit 25: 19.99 -> 19.;9"]
    )


def test_a_flip_that_never_came_is_invalid(link, client):
    """The error says what was sent instead."""
    with pytest.raises(
        InvalidTrial, match=r"SET order:\* \(command\) was not sent; these were: .*GET order:7"
    ):
        with link.flip("SET order:*"):
            client.get("order:7")


@pytest.mark.parametrize(
    ("field", "bit", "says"),
    [("arg2", 99_999, r"field arg2 has bits 0\.\.39, not 99999"), ("arg3", 0, "has no field arg3")],
)
def test_a_flip_that_its_message_has_no_room_for_is_invalid(link, client, field, bit, says):
    """A flip beyond the message that was sent is invalid, and the error blames the aim."""
    with pytest.raises(InvalidTrial, match=says):
        with link.flip("SET order:*", field=field, bit=bit):
            client.set("order:7", "19.99")


@pytest.mark.parametrize(
    ("server", "error", "says"),
    [
        ("127.0.0.1:{port}", ConnectionRefusedError, "^nothing listens on 127.0.0.1:{port}$"),
        ("htp://127.0.0.1:{port}", ValueError, "^unknown scheme 'htp'; did you mean 'http'?"),
    ],
)
def test_a_link_to_nowhere_is_refused(straybit_link, server, error, says):
    """A link to an unreachable server is refused,
    instead of showing up as a lost connection in the client.
    """
    with (
        socket.socket() as reserved
    ):  # it never listens, and keeps other servers from getting the port
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        port = reserved.getsockname()[1]
        with pytest.raises(error, match=says.format(port=port)):
            straybit_link(server.format(port=port))


def test_a_misspelt_field_is_one_clear_error(link):
    """A misspelt field is refused with a suggestion before anything is sent."""
    for aim in (link.flip, lambda *one, **other: next(link.census(*one, **other))):
        with pytest.raises(
            FlipIdError, match="^message command of resp has no field 'nam'; did you mean 'name'"
        ):
            aim("SET order:*", field="nam")


def test_a_census_flips_every_bit_once(link, client):
    """A census runs once without a flip, then flips every bit once."""
    values = []
    for flip in link.census("SET order:*", field="arg2"):
        with flip:
            client.set("order:7", "ok")
        values.append(redis.Redis.from_url(link.url).get("order:7"))
    assert values[0] == b"ok"
    assert len(set(values[1:])) == 16
    assert all(
        sum((a ^ b).bit_count() for a, b in zip(value, b"ok", strict=True)) == 1
        for value in values[1:]
    )


COUNTED = """
from straybit_faults.wire import Direction
from straybit_faults.wires.framed import Framed, Frames, Kind, Part, number

WIRE = Framed(
    "counted",
    Frames(length_size=1, length_adds=1, parts=(number("length", 1), Part("text"))),
    greeting=b"\\x05hello",
    session=None,
)
"""


def test_a_wire_that_a_test_adds_reaches_the_proxy(pytester, run_pytest):
    """A wire added by a test reaches a proxy that is already running,
    even if the server speaks first.
    """
    pytester.makepyfile(counted_wire=COUNTED)
    pytester.makepyfile("""
        import socket, threading
        import pytest
        from straybit_faults.wires import add_wire

        def serve(listener):
            while True:
                client, _ = listener.accept()
                client.sendall(b"\\x05hello")
                threading.Thread(target=lambda: client.sendall(client.recv(99)), daemon=True).start()

        @pytest.fixture(scope="module")
        def server():
            listener = socket.create_server(("127.0.0.1", 0))
            threading.Thread(target=serve, args=[listener], daemon=True).start()
            yield "127.0.0.1:%d" % listener.getsockname()[1]

        def ask(link):
            with socket.create_connection((link.host, link.port)) as client:
                assert client.recv(6) == b"\\x05hello"
                client.sendall(b"\\x0519.99")
                return client.recv(6)

        def test_before(straybit_link, server):
            assert ask(straybit_link(server)) == b"\\x0519.99"

        def test_after(straybit_link, server):
            add_wire("counted_wire:WIRE")
            link = straybit_link(server, wire="counted")
            flip = link.flip(field="text", bit=1)
            with flip:
                assert ask(link) == b"\\x0539.99"
            assert flip.sent.data == b"\\x0519.99"
    """)
    run_pytest(fresh=True).assert_outcomes(passed=2)
