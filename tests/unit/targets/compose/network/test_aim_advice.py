"""The names of groups and ports, and the lines that straybit offers to paste."""

import pytest

from straybit import BitFlip, Toxic
from straybit.engine.capture.messages import TrafficReader
from straybit.targets.compose.description.files import default_override
from straybit.targets.compose.evidence.check_advice import describe_new_lines
from straybit.targets.compose.network.node_names import NodeNames
from straybit.targets.compose.network.seen_flips import as_source, suggest_flip
from straybit.targets.compose.network.survey import LinkSurvey
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

NAMES = NodeNames(["lb", "a", "b#1", "b#2"], {"peers": ["a", "b"]})
SURVEY = LinkSurvey(
    ports={"lb:a": 80, "lb:a..81": 81, "a:lb": 0, "a:b#1": 80, "a:b#2": 80, "a:b#2..81": 81},
    names=NAMES,
)
REQUEST = b"PUT /k/1 HTTP/1.1\r\nContent-Length: 11\r\n\r\nprice 19.99"
REPLY = b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n4711"


def exchange_on(link):
    events = [
        TrafficEvent(seq=0, t=0, proxy=link, connection=0, event="data", direction=way, data=data)
        for way, data in zip(Direction, (REQUEST, REPLY), strict=True)
    ]
    return TrafficReader().read(events).messages


@pytest.mark.parametrize(
    ("name", "links"),
    [
        ("peers:peers", ["a:b#1", "a:b#2", "a:b#2..81"]),
        ("peers:peers..81", ["a:b#2..81"]),
        ("lb:peers", ["lb:a", "lb:a..81", "a:lb"]),
        ("lb:a..80", ["lb:a"]),
        ("a:b", ["a:b#1", "a:b#2"]),
    ],
)
def test_a_name_stands_for_its_links(name, links):
    """Only a group includes every port, and the connections that the receiver has opened."""
    assert SURVEY.real_links(name) == links


@pytest.mark.parametrize(
    ("link", "value", "line"),
    [
        ("a:b#2..81", "4711", 'BitFlip("peers:peers", value="4711")'),
        ("lb:a", "4711", 'BitFlip("lb:a..80", value="4711", direction="down")'),
        (
            "lb:a",
            "9.99",
            'BitFlip("lb:a..80", message="request", identity="PUT *", field="body", bit=0)',
        ),
    ],
)
def test_the_suggested_flip_matches_a_message_that_was_seen(link, value, line):
    """It keeps the aim if it can, and uses a name that is the same in every run."""
    advice = suggest_flip(BitFlip("a:lb", value=value), exchange_on(link), SURVEY)
    assert advice.splitlines()[-1].strip() == line


@pytest.mark.parametrize(
    "flip",
    [
        BitFlip("a:b#2", value='say "é"', bit=3, ordinal=2, control=True),
        BitFlip("a:b", message="reply", field="body", bit=[1, 2], direction="down", repair=True),
        Toxic("stall", "a:b", message="request", duration=5),
    ],
)
def test_a_pasted_line_makes_the_same_flip(flip):
    """No argument is lost."""
    assert eval(as_source(flip)) == flip


def test_the_pattern_comes_from_a_new_line_and_has_no_numbers():
    """Routine lines are left out, and a failed checksum comes first."""
    after = [
        "7 sent a ping",
        "",
        "8 closing the link",
        "9 \x1b[31mWARN\x1b[0m server: bad checksum: 0x1f",
    ]
    assert describe_new_lines("crc", "a", ["1 sent a ping"], after).splitlines()[1:] == [
        "  9 WARN server: bad checksum: 0x1f",
        "  8 closing the link",
        "If the first line is the rejection, put this under `checks` in x-straybit:",
        '  crc: "bad checksum"',
    ]
    assert "nothing new" in describe_new_lines("crc", "a", after, after)


def test_only_a_default_file_has_an_override(tmp_path):
    """Compose adds none to a file that has to be named."""
    override = tmp_path / "compose.override.yml"
    override.touch()
    assert default_override(tmp_path / "compose.yaml") == override
    assert default_override(tmp_path / "test.yaml") is None


def test_a_long_line_is_shown_around_its_message():
    """A log of JSON begins with other members."""
    line = f'{{"t":"{"1" * 400}","msg":"read checksum error","n":"{"2" * 400}"}}'
    _, shown, *_ = describe_new_lines("crc", "a", [], [line]).splitlines()
    assert "read checksum error" in shown
    assert len(shown) < 320
