"""What the traffic of a service says about whether it works."""

import pytest

from straybit.engine.capture.messages import TrafficReader
from straybit.targets.compose.callers.requests import RequestLog
from straybit.targets.compose.description.callers import CallerSettings, find_mistakes
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction


def up(data):
    return {"event": "data", "direction": Direction.UP, "data": data}


def down(data):
    return {"event": "data", "direction": Direction.DOWN, "data": data}


def command(text):
    words = text.encode().split()
    return up(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words))


def frame(method):
    return b"\1\0\1" + len(method).to_bytes(4) + method + b"\xce"


CLOSED = {"event": "end", "direction": Direction.DOWN}
CONSUME = [up(b"AMQP\0\0\x09\1"), up(frame(b"\0\x3c\0\x14\0\0\4jobs\1t\0\0\0\0\0"))]


def working_kinds(steps, since=0.0):
    """Read after each step, as probes do."""
    log, reader = RequestLog(), TrafficReader()
    for at, step in enumerate(steps, 1):
        event = TrafficEvent(seq=at, t=at, proxy="web:db", connection=0, **step)
        log.add(reader.read([event]), now=at + 0.5)
    return log.working_kinds("web", ["db"], since=since)


@pytest.mark.parametrize(
    ("steps", "kinds"),
    [
        ([command("INCR a"), down(b":1\r\n")], {"write", "any"}),
        ([command("INCR a"), down(b"-READONLY no\r\n")], set()),
        ([command("INCR a")], set()),
        ([command("RPUSH jobs a")], set()),
        ([command("PING"), down(b"+PONG\r\n")], {"any"}),
        ([command("BLPOP jobs 0")], {"subscribe"}),
        ([command("BLPOP jobs 0"), CLOSED], set()),
        ([command("BLPOP jobs 0"), down(b"-UNBLOCKED no\r\n")], set()),
        ([command("SUBSCRIBE a"), down(b"-NOPERM no\r\n")], set()),
        (CONSUME, {"subscribe"}),
        ([*CONSUME, CLOSED], set()),
    ],
)
def test_only_a_success_counts(steps, kinds):
    """A request that hangs or is refused is none."""
    assert working_kinds(steps) == kinds


def test_an_earlier_success_does_not_count():
    """A subscription does, until the broker cancels it."""
    assert working_kinds([command("GET a"), down(b"$-1\r\n")], since=9) == set()
    assert working_kinds(CONSUME, since=9) == {"subscribe"}
    assert working_kinds([*CONSUME, down(frame(b"\0\x3c\0\x1e\1t\1"))], since=9) == set()


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        (CallerSettings(get="80/"), "needs the `requests`"),
        (CallerSettings({"db": ("read",)}, get="/health"), "needs a port"),
        (CallerSettings({"dbs": ("read",)}), "`stores` has no 'dbs'"),
        (CallerSettings({"db": ("reads",)}), "unknown kind 'reads'"),
    ],
)
def test_a_caller_that_could_not_be_checked_is_a_mistake(settings, words):
    """It would pass without any evidence."""
    (mistake,) = find_mistakes({"web": settings}, ["db"])
    assert words in str(mistake)
