"""Messages are read from the bytes that links carried."""

from straybit.engine.capture.messages import Closed, TrafficReader
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction


def passages(proxy, at):
    """A connection on which one command was sent."""
    events = ("open", b""), ("data", b"PING\r\n"), ("end", b""), ("gone", b"")
    for number, (event, data) in enumerate(events):
        yield TrafficEvent(
            seq=number,
            t=at + number,
            proxy=proxy,
            connection=0,
            event=event,
            direction=Direction.UP,
            data=data,
        )


def test_connections_that_ended_before_a_run_are_not_read():
    """Connections that ended before the run are skipped to save time;
    here, reading them would fail.
    """
    reader = TrafficReader({"old": "nothing", "new": "resp"})
    seen = reader.read([*passages("old", 0), *passages("new", 10)], since=5)
    assert [message.link for message in seen.messages] == ["new"]
    assert seen.closed == (Closed("new", 0, "client"),)


def test_only_rows_of_the_catalogue_are_read_briefly():
    """They are never flipped, and pg_dump reads thousands. Rows of data keep their fields."""

    def frame(kind, content):
        return kind + (4 + len(content)).to_bytes(4) + content

    answer = (
        frame(b"D", b"\0\1\0\0\0\5" + b"19.99") * 2 + frame(b"C", b"SELECT 2\0") + frame(b"Z", b"I")
    )
    talk = [frame(b"Q", b"TABLE pg_type\0"), answer, frame(b"Q", b"TABLE account\0"), answer]
    sides = (Direction.UP, Direction.DOWN)
    seen = [
        TrafficEvent(
            seq=at, t=at, proxy="db", connection=0, event="data", direction=sides[at % 2], data=data
        )
        for at, data in enumerate(talk)
    ]
    for brief in (True, False):
        rows = [
            one
            for one in TrafficReader({"db": "postgres"}, brief=brief).read(seen).messages
            if one.kind == "data_row"
        ]
        assert [bool(row.fields) for row in rows] == [True, not brief, True, True]
