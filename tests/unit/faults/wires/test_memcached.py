"""The wire `memcached`, with what clients and the server send."""

from __future__ import annotations

import pytest
from talks import heard, sides

from straybit.testing import UnreadableError, check_wire
from straybit_faults.wires import find_wire, recognise_wire

TALK = (
    b">set order:7 0 60 5\r\n19.99\r\n",
    b"<STORED\r\n",
    b">get order:7 b zz\r\n",
    b"<VALUE order:7 0 5\r\n19.99\r\nVALUE b 0 8 12\r\n2\r\nEND\r\n\r\nEND\r\n",
    b">incr n 5\r\n",
    b"<12\r\n",
)


def test_replies_belong_to_their_commands() -> None:
    """Each value has its own key, and may contain line ends and `END`."""
    found = [(one.kind, one.identity) for one in heard("memcached", *TALK)]
    assert found == [
        ("command", "set order:7"),
        ("reply", "set order:7"),
        ("command", "get order:7"),
        ("value", "get order:7"),
        ("value", "get b"),
        ("reply", "get order:7"),
        ("command", "incr n"),
        ("reply", "incr n"),
    ]


def test_keys_and_values_are_data() -> None:
    """Keys, values and expiry times are data, but flags and sizes are not."""
    asked, _, _, answer, *_ = heard("memcached", *TALK)
    assert asked.values == {"key": b"order:7", "exptime": b"60", "value": b"19.99"}
    assert answer.values == {"key": b"order:7", "value": b"19.99"}
    assert b"39.99" in asked.flipped("value")


@pytest.mark.parametrize(
    "quiet", [b">set a 0 0 1 noreply\r\n1\r\n", b">ms a 1 T0 q\r\n1\r\n", b">delete a noreply\r\n"]
)
def test_commands_without_a_reply(quiet: bytes) -> None:
    """The next reply belongs to the next command that has one."""
    assert heard("memcached", quiet, b">get b\r\n", b"<END\r\n")[-1].identity == "get b"


@pytest.mark.parametrize(
    ("reply", "code"),
    [
        (b"ERROR", "ERROR"),
        (b"CLIENT_ERROR bad data chunk", "CLIENT_ERROR"),
        (b"SERVER_ERROR out of memory", "SERVER_ERROR"),
        (b"NOT_FOUND", ""),
        (b"NOT_STORED", ""),
    ],
)
def test_errors_and_answers(reply: bytes, code: str) -> None:
    """Failures are errors, but a missing key is an answer."""
    assert heard("memcached", b">touch a 0\r\n", b"<" + reply + b"\r\n")[-1].error == code


def test_a_login_looks_like_the_first_set() -> None:
    """Its value is a name and a password, and is no data."""
    login = b">set x 0 0 8\r\nme secre\r\n"
    assert [one.kind for one in heard("memcached", login, login)] == ["login", "command"]
    assert heard("memcached", login)[0].values == {}
    assert heard("memcached", TALK[0])[0].kind == "command"
    assert heard("memcached", b'>set a 0 0 16\r\n{"price": 19.99}\r\n')[0].kind == "command"


def test_meta_commands() -> None:
    """Meta commands are read, although their values come without a key."""
    found = heard(
        "memcached", b">mg order:7 v\r\n", b"<VA 5 f0\r\n19.99\r\n", b">mn\r\n", b"<MN\r\n"
    )
    assert [one.identity for one in found] == ["mg order:7", "mg order:7", "mn", "mn"]
    assert found[1].values == {"value": b"19.99"}


def test_a_large_value_is_not_held_back() -> None:
    """Its message is known as soon as its line is."""
    (one,) = heard("memcached", b">set a 0 0 900000\r\n1")
    assert one.texts["key"] == b"a"


def test_the_wire_is_sound() -> None:
    """The wire passes `check_wire` however the stream is cut or damaged."""
    check_wire(find_wire("memcached"), *sides(*TALK))


def test_it_is_recognised() -> None:
    """The text protocol is recognised,
    and the binary protocol is refused without waiting for a line end.
    """
    assert recognise_wire(TALK[0][1:]) == "memcached"
    assert recognise_wire(b"version\r\n") == "memcached"
    assert recognise_wire(b"\x80\0\0\1\0\0\0\0") is None
    with pytest.raises(UnreadableError):
        heard("memcached", b">\x80\0\0\1\0\0\0\0")


@pytest.mark.parametrize(
    ("asked", "answer", "names"),
    [
        (b"mg a v k q\r\nmg b v k q\r\nmn", b"VA 1 kb\r\n7\r\nMN", ["mg b", "mn"]),
        (b"mg a v k q\r\nmg b v k", b"VA 1 ka\r\n7\r\nEN kb", ["mg a", "mg b"]),
        (b"md a q\r\nmn", b"EX\r\nMN", ["reply", "mn"]),
    ],
)
def test_quiet_meta_commands_that_have_a_reply(
    asked: bytes, answer: bytes, names: list[str]
) -> None:
    """The reply to a quiet meta command is not taken for that of a later command."""
    found = heard("memcached", b">" + asked + b"\r\nget z\r\n", b"<" + answer + b"\r\nEND\r\n")
    assert [one.identity for one in found[-3:]] == [*names, "get z"]


def test_a_get_with_thousands_of_keys() -> None:
    """A line of 100 KB is read."""
    keys = b" ".join(b"%050d" % number for number in range(2_000))
    assert heard("memcached", b">get a " + keys + b"\r\n", b"<END\r\n")[-1].identity == "get a"
