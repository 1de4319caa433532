"""Following logs: every whole line once, in order, whatever state the file is in."""

import json

import pytest

from straybit.backends.observers import READ_BYTES, Follower


@pytest.fixture
def log(tmp_path):
    return tmp_path / "gossip-1.ndjson"


@pytest.fixture
def follower(log):
    return Follower({"gossip-1": log})


def line(**fields) -> str:
    return json.dumps({"t": 1.5, "service": "gossip-1", **fields}) + "\n"


def append(path, text):
    with path.open("a") as file:
        file.write(text)


def test_missing_file_is_followed_once_it_is_there(follower, log):
    """A log may be created after its follower."""
    assert list(follower.look()) == []
    append(log, line(event="started"))
    assert [seen.kind for seen in follower.look()] == ["started"]


def test_line_keeps_its_time_and_fields(follower, log):
    """A line's time, service, event and other fields arrive as they were written."""
    append(log, line(event="refused", defence="gossip-crc", crc=7))
    (seen,) = follower.look()
    assert (seen.t, seen.source, seen.kind, seen.fields) == (
        1.5,
        "gossip-1",
        "refused",
        {"defence": "gossip-crc", "crc": 7},
    )


def test_each_line_comes_once_and_half_a_line_waits(follower, log):
    """A half-written line is returned whole by a later call, and no line is returned twice."""
    whole = line(event="two")
    append(log, line(event="one") + whole[:9])
    assert [seen.kind for seen in follower.look()] == ["one"]
    assert list(follower.look()) == []
    append(log, whole[9:])
    assert [seen.kind for seen in follower.look()] == ["two"]


def test_what_is_there_already_is_no_news(log):
    """With `news`, existing lines are skipped.

    A log that is created later is read from its start.
    """
    append(log, line(event="one"))
    follower = Follower({"gossip-1": log, "gossip-2": log.with_name("gossip-2.ndjson")}, news=True)
    append(log, line(event="two"))
    append(log.with_name("gossip-2.ndjson"), line(event="three"))
    assert [seen.kind for seen in follower.look()] == ["two", "three"]


def test_a_log_that_was_cut_has_a_gap(follower, log):
    """Lines may have been lost before it was read; what is written from then on is read."""
    append(log, line(event="one") * 3)
    assert len(list(follower.look())) == 3
    log.write_text(line(event="two"))
    assert [seen.kind for seen in follower.look()] == ["two"]
    assert list(follower.look()) == []
    assert follower.gaps == {"gossip-1": 1}


def test_a_log_that_cannot_be_read_has_a_gap_each_time(follower, log):
    """A missing line proves nothing then. A log that does not exist yet has no gap."""
    assert list(follower.look()) == []
    assert not follower.gaps["gossip-1"]
    log.symlink_to(log)
    assert list(follower.look()) == []
    log.unlink()
    append(log, line(event="one"))
    assert [seen.kind for seen in follower.look()] == ["one"]
    assert follower.gaps["gossip-1"] == 1
    log.unlink()
    assert [*follower.look(), *follower.look()] == []
    assert follower.gaps["gossip-1"] == 3


@pytest.mark.parametrize(
    "rubbish", ["not json\n", "[1]\n", '{"event": "x"}\n', '{"t": "x", "event": "y"}\n', "\n"]
)
def test_unreadable_line_is_said_and_the_next_one_read(follower, log, rubbish):
    """An invalid line is returned as `unreadable` and does not affect other lines."""
    append(log, rubbish + line(event="next"))
    assert [seen.kind for seen in follower.look()] == ["unreadable", "next"]


def test_a_line_that_is_too_long_hides_no_later_one(follower, log):
    """It counts as unreadable, piece by piece."""
    append(log, line(event="x" * READ_BYTES) + line(event="refused"))
    seen = [one.kind for _ in range(5) for one in follower.look()]
    assert seen == ["unreadable", "unreadable", "refused"]
