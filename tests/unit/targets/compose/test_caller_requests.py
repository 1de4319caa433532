"""What the traffic of a service says about whether it works."""

import itertools
from types import SimpleNamespace

import pytest

from straybit.engine.capture.messages import TrafficReader
from straybit.targets.compose.callers.coverage import describe_unchecked
from straybit.targets.compose.callers.proof import (
    START_S,
    RequestProof,
    find_caused_shapes,
    trace_of,
)
from straybit.targets.compose.callers.requests import RequestLog
from straybit.targets.compose.callers.traffic import CallerTraffic, without_ended
from straybit.targets.compose.description.callers import CallerSettings, Page, find_mistakes
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.links import ComposeLink
from straybit.targets.compose.description.stores import parse_store
from straybit_faults.proxy import events as proxy_events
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
        (CallerSettings({"db": ()}), "needs the `requests`"),
        (CallerSettings({"db": ("read",)}, get="/health"), "needs a port"),
        (CallerSettings({"dbs": ("read",)}), "`stores` has no 'dbs'"),
        (CallerSettings({"db": ("reads",)}), "unknown kind 'reads'"),
    ],
)
def test_a_caller_that_could_not_be_checked_is_a_mistake(settings, words):
    """It would pass without any evidence."""
    (mistake,) = find_mistakes({"web": settings}, ["db"])
    assert words in str(mistake)


@pytest.mark.parametrize(
    ("text", "page"),
    [
        ("8000", Page(8000)),
        (":8000/a?b=c", Page(8000, "/a?b=c")),
        ("http://localhost:8080/über uns", Page(8080, "/%C3%BCber%20uns")),
        ("https://Shop.test", Page(443, "/", "shop.test")),
        ("8000/check?url=http://db/x", Page(8000, "/check?url=http://db/x")),
        ("shop.test:8443/#top", Page(8443, "/", "shop.test")),
    ],
)
def test_a_page_may_be_written_as_in_a_browser(text, page):
    """Its own text means the same page."""
    assert Page.parse(text) == page == Page.parse(str(page))


class Service:
    """The traffic of a service that has started at the time 0."""

    def __init__(self):
        self.log, self.proof = RequestLog(), RequestProof()
        self._reader, self._numbers = TrafficReader(), itertools.count(1)

    def ask(self, at, text, *, connection=None):
        """Without a `connection`, it opens one for this request."""
        steps = [command(text), down(b":1\r\n"), *([CLOSED] if connection is None else [])]
        number = connection or 100 + next(self._numbers)
        for step in steps:
            event = TrafficEvent(
                seq=next(self._numbers), t=at, proxy="web:db", connection=number, **step
            )
            self.log.add(self._reader.read([event]), now=at + 0.5)

    def kinds(self, *, since, started=0.0):
        counts = self.proof.select(self.log, "web", started=started)
        return self.log.working_kinds("web", ["db"], since=since, counts=counts) - {"any"}


def test_the_connection_of_a_healthcheck_proves_nothing():
    """The same request counts on a connection that goes on. What only one run had is not traced."""
    service = Service()
    for at in (10, 11, 12):
        service.ask(at, f"GET probe:{at}")
    service.ask(11.1, "INCR visits")
    periods = [(at, at + 0.5) for at in (10, 11, 12)]
    service.proof.of_healthcheck = trace_of(service.log, "web", periods)

    service.ask(20, "GET probe:20")
    assert service.kinds(since=15) == set()
    service.ask(21, "INCR visits")
    assert service.kinds(since=15) == {"write"}
    for at in (22, 23):
        service.ask(at, "GET probe:7", connection=1)
    assert service.kinds(since=15) == {"read", "write"}


def test_the_requests_of_a_start_prove_nothing():
    """After a later start, a request counts at once if it is one of the usual ones."""
    service = Service()
    service.ask(1, "GET settings")
    assert service.kinds(since=0) == set()
    service.ask(START_S, "GET order:1")
    assert service.kinds(since=0) == {"read"}

    service.ask(31, "GET settings")
    assert service.kinds(since=30, started=30) == set()
    service.ask(32, "GET order:2")
    assert service.kinds(since=30, started=30) == {"read"}


def test_a_request_that_each_visit_causes_counts_right_after_a_start():
    """A start that keeps asking meanwhile, or asks during one visit, still proves nothing."""
    service = Service()
    for at in (1, 2, 3):
        service.ask(at, "GET order:1")
        service.ask(at, "SET warm:1 yes")
    service.ask(1, "DEL lock")
    service.ask(2.5, "SET warm:2 yes")
    assert service.kinds(since=0) == set()

    visits = [(at - 0.1, at + 0.1) for at in (1, 2, 3)]
    service.proof.add_usual(find_caused_shapes(service.log.requests("web", since=0), visits))
    assert service.kinds(since=0) == {"read"}


def test_each_use_of_a_store_is_checked_or_named():
    """A link to a proxy is a use of its store."""
    stores = {
        "db": parse_store("db", {"kind": "postgres", "nodes": ["db"], "proxies": {"pool": 1}}),
        "cache": parse_store("cache", {"kind": "redis", "nodes": ["cache"]}),
    }
    callers = {"web": CallerSettings({"cache": ("read",)}), "cron": CallerSettings()}
    links = [ComposeLink("web", "pool", 1), ComposeLink("web", "cache", 2)]
    description = Description(stores=stores, callers=callers)
    lines = describe_unchecked(description, ["web", "cron", "mail"], links, only_running=["cron"])
    assert [line.partition(":")[0] for line in lines] == ["cron", "web with db", "mail"]


def test_a_worker_through_which_writes_pass_is_checked():
    """It needs no `healthcheck` for that."""
    description = Description(callers={"worker": CallerSettings(), "cron": CallerSettings()})
    services = ["worker", "cron"]
    written = [("worker", "queue")]
    lines = describe_unchecked(description, services, [], only_running=services, written=written)
    assert list(lines) == ["cron: only that it runs is checked. Give it a `healthcheck`."]


def test_only_connections_that_were_over_in_time_are_not_parsed():
    """An open one may have subscribed, and the reader has the beginning of an older one."""
    lives = {
        0: {"open": 1, "data": 2, "gone": 3},
        1: {"open": 1, "data": 2},
        2: {"open": 1, "data": 2, "gone": 6},
        3: {"data": 2, "gone": 3},
        4: {"open": 2, "gone": 3},  # it was open when its link was recorded anew
    }
    events = [
        TrafficEvent(seq=0, t=t, proxy="web:db", connection=n, event=kind, direction=Direction.UP)
        for n, life in lives.items()
        for kind, t in life.items()
    ]
    assert without_ended(events, 5, is_known={("web:db", 4)}.__contains__) == events[3:]


@pytest.mark.parametrize("keeps_up", [True, False])
def test_traffic_that_is_not_needed_yet_is_not_dropped(monkeypatch, keeps_up):
    """After a gap, a missing request would no longer fail a test."""
    monkeypatch.setattr(proxy_events, "MAX_TRAFFIC", 4 * proxy_events.OVERHEAD)
    record = proxy_events.TrafficLog()
    server = SimpleNamespace(traffic=lambda seq: SimpleNamespace(passages=record.since(seq)))
    traffic = CallerTraffic(None, server, ["web"])
    record.record("web:db", 0, Direction.UP, "open", b"")
    traffic.read()

    for _ in range(10):
        record.record("web:db", 0, Direction.UP, "data", b"*1\r\n$4\r\nPING\r\n")
        if keeps_up:
            traffic.keep_up(0)
    traffic.read()
    assert traffic.has_gap != keeps_up
