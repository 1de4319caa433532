"""No address in a reply leads a client from a side door to anything but a door."""

import asyncio

import pytest

from straybit.targets.compose.recording import links
from straybit.targets.compose.recording.links import WayBack

WAY_BACK = WayBack({8000: "web:1", 9000: "files:2"}, default="web:1")


def turn_chunks(*chunks):
    async def arrive():
        for chunk in chunks:
            yield chunk

    async def collect():
        return [part async for part in WAY_BACK.turn_lines(arrive())]

    return asyncio.run(collect())


@pytest.mark.parametrize(
    ("text", "turned"),
    [
        ("see http://localhost:9000/a?b=1", "see http://files:2/a?b=1"),
        ("https://wiki.example.test/login", "http://web:1/login"),
        ("0; url=http://ann:x@[::1]:8000", "0; url=http://ann:x@web:1"),
        ("//localhost:9000/a", "//files:2/a"),
        ('<form action="//wiki.test/a">', '<form action="//web:1/a">'),
        (r'"http:\/\/wiki.test:9000\/a"', r'"http:\/\/files:2\/a"'),
        (r"http:\u002F\u002Fwiki.test\u002Fa", r"http:\u002F\u002Fweb:1\u002Fa"),
        ("http:&#x2F;&#x2F;wiki.test&#x2F;a", "http:&#x2F;&#x2F;web:1&#x2F;a"),
        ('{"server": "localhost:9000"}', '{"server": "files:2"}'),
        ("wss://wiki.test/events", "ws://web:1/events"),
    ],
)
def test_each_address_leads_to_a_door(text, turned):
    """It does not matter how the application calls itself, or how it escapes that."""
    assert WAY_BACK.turn(text) == turned


@pytest.mark.parametrize(
    "text", ["/a//b", "x = 1 //note", '<feed xmlns="http://www.w3.org/2005/Atom">', "aGk//w=="]
)
def test_other_text_stays(text):
    """A parser of XML needs the name of a namespace as it is."""
    assert WAY_BACK.turn(text) == text


def test_an_address_across_two_chunks_is_turned():
    """Each whole line goes on at once, as a stream of events needs."""
    parts = turn_chunks(b"\xff\nhttp://local", b"host:90", b"00/a")
    assert parts == [b"\xff\n", b"http://files:2/a"]


def test_a_line_beyond_the_limit_is_not_passed_on(monkeypatch):
    """One at the limit is."""
    monkeypatch.setattr(links, "MAX_LINE_BYTES", 4)
    assert turn_chunks(b"ab", b"cd") == [b"abcd"]
    with pytest.raises(ConnectionAbortedError):
        turn_chunks(b"ab", b"cde")
