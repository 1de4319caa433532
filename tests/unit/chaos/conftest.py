"""A fake cluster that answers a trial from fields that a test sets. Waiting takes no time."""

import itertools
from types import SimpleNamespace

import pytest

from straybit.backends.clock import Clock
from straybit.backends.observers import Observation
from straybit.backends.stalls import HostWatch
from straybit.chaos.history.problems import reported
from straybit.chaos.workload.recorder import OperationLog
from straybit.targets.reference.beliefs import wrong_values
from straybit.targets.reference.control import (
    Announcement,
    Entry,
    Frame,
    Health,
    NodeSilentError,
    ReceivedFrames,
    View,
)
from straybit_faults.client import ProxyError
from straybit_faults.clock import RemoteClock
from straybit_faults.receipt import Receipt
from straybit_nodes.topology import Topology

CRC = 0x1234ABCD


def receipt_of(seq=0, **changed):
    """Return a receipt for a changed message from a to b, sent at 12 and acknowledged at 12.1."""
    unknown = dict.fromkeys(("identity", "field", "field_bit"))
    facts = {
        "seq": seq,
        "toxic": "t",
        "proxy": "a:b",
        "link": "a:b",
        "direction": "up",
        "connection": 0,
        "offset": 9,
    }
    facts |= {
        "message": "state",
        "ordinal": 0,
        "field_bits": (),
        "byte_bit": 0,
        "before": 0,
        "after": 1,
        "bytes": (),
    }
    facts |= {"control": False, "flip": "1/a:b", "sent": 12.0, "delivered": 12.1}
    return Receipt(**unknown | facts | changed)


class PlannedWatch(HostWatch):
    """A watch whose losses the test sets."""

    losses = None


class FakeClock(Clock):
    """A clock that only advances during waits."""

    def __init__(self):
        self.at = 1000.0

    def now(self):
        return self.at

    def pause(self, seconds):
        self.at += seconds


class FakeProxy:
    """Flips whatever is armed as soon as traffic flows, and keeps the receipts,
    as the real one does.
    """

    def __init__(self, clock):
        self.clock = RemoteClock()
        self.now = clock.now
        self.armed = {}
        self.book = []
        self.refuses = ()
        self.acknowledges = True
        self.unread = {}

    def add_toxic(self, link, kind, attributes, *, stream, name, flip):
        if len(self.armed) in self.refuses:
            raise ProxyError("no")
        self.armed[name] = (link, attributes, stream, flip)

    def remove_toxic(self, link, name):
        if self.armed.pop(name, None) is None:
            raise ProxyError("toxic not found")

    def receipts(self, link=None):
        return [r for r in self.book if link in (None, r.proxy)]

    def proxies(self):
        toxics = [
            SimpleNamespace(name=name, link=armed[0], unread=self.unread)
            for name, armed in self.armed.items()
        ]
        return {armed[0]: SimpleNamespace(toxics=toxics) for armed in self.armed.values()}

    def missed(self, toxic):
        return ""

    def flow(self):
        done = {r.toxic for r in self.book}
        for name, (link, attributes, stream, flip) in self.armed.items():
            if name not in done:
                now, bits = self.now(), attributes.get("bits") or [attributes["bit"]]
                self.book.append(
                    Receipt(
                        seq=len(self.book),
                        toxic=name,
                        proxy=link,
                        link=link,
                        flip=flip,
                        direction="up" if stream == "upstream" else "down",
                        connection=0,
                        message=attributes["message"],
                        ordinal=0,
                        identity=None,
                        field=attributes["field"],
                        field_bit=bits[0],
                        field_bits=bits,
                        offset=9,
                        byte_bit=0,
                        before=0,
                        after=1,
                        bytes=((9, 0, 1),),
                        control=attributes.get("control", False),
                        crc=f"{CRC + len(self.book):08x}",
                        sent=now,
                        delivered=now if self.acknowledges else None,
                    )
                )


class FakeControl:
    """One node's control port; `cluster.dead` are those that do not answer."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        self.name = name

    def alive(self):
        if self.name in self.cluster.dead:
            raise NodeSilentError(f"no answer from {self.name}")

    def exchange(self, peer):
        self.alive()
        if self.cluster.flows:
            self.cluster.proxy.flow()
        self.cluster.after_flow()
        return SimpleNamespace(ok=True)

    def frames(self, since=0):
        self.alive()
        now = self.cluster.clock.now()
        seen = [
            r
            for r in self.cluster.proxy.book
            if r.seq >= min(since, 1 << 30)
            and r.delivered
            and r.sent + self.cluster.travel_s <= now
        ]
        seen = [] if self.cluster.deaf else seen
        frames = [
            Frame(
                seq=r.seq,
                t=r.sent + self.cluster.travel_s,
                sender="gossip-1",
                kind="state",
                crc=int(r.crc or "0", 16),
            )
            for r in seen
        ]
        return ReceivedFrames(next=len(self.cluster.proxy.book), frames=frames)

    def healthz(self):
        self.alive()
        return Health(name=self.name, state="running")


class FakeCluster:
    """Three gossip nodes; a test sets what they believe, log and do."""

    def __init__(self):
        self.topology = Topology.gossip_only(3)
        self.clock = FakeClock()
        self.proxy = FakeProxy(self.clock)
        self.serials = itertools.count()
        self.probe_log = OperationLog()
        self.disks = SimpleNamespace(rotten_copies=[])
        self.slow_motion = 1
        self.defences = frozenset({"gossip-crc", "value-bounds"})
        self.dead = set()
        self.flows = True
        self.doubt = ()
        self.missing = ()
        self.lines = []
        self.ended = []
        self.host = ""
        self.fronted = False
        self.late_s = 0.0
        self.taken = 0.0
        self.full_s = 0.0
        self.losses = None
        self.deaf = False
        self.travel_s = 0.001
        self.gone = ()
        self.unwritten = 0
        self.beliefs = {}
        self.after_flow = lambda: None
        self.observers = SimpleNamespace(
            mark=lambda: len(self.lines), seen=self.seen, catch_up=lambda: None
        )

    def seen(self, kind=None, since=0):
        return [line for line in self.lines[since:] if kind in (None, line.kind)]

    def log(self, kind, **fields):
        """A node writes a line."""
        self.lines.append(
            Observation(t=self.clock.now(), source="gossip-2", kind=kind, fields=fields)
        )

    def control(self, name):
        return FakeControl(self, name)

    def exits(self):
        return tuple(SimpleNamespace(service=name, host=self.host, words="") for name in self.ended)

    def doubts(self):
        return self.doubt

    def watch_host(self):
        """A machine that stands still for `late_s`, is full for `full_s`,
        and of which others take `taken`. That lasts all the time, unless there are `losses`.
        """
        naps = iter((self.late_s,))
        clock = SimpleNamespace(now=0.0)

        def sleep(_):
            nap = next(naps, None)
            clock.now += nap or 0.0
            return nap is None

        watch = PlannedWatch(0.3, sleep=sleep, clock=lambda: clock.now)
        watch.losses = self.losses
        watch.taken, watch.full_s = self.taken, self.full_s
        return watch

    def disagreements(self, names=None, *, tolerate_away=False):
        return self.missing

    def find_disagreements(self, names=None, **options):
        return reported(self.disagreements(names, **options))

    def away(self):
        return self.gone

    def endpoints(self):
        return {}

    def side_by_side(self, work, names):
        return {name: work(name) for name in names}

    def each(self, call, names=None):
        def one(name):
            try:
                return call(self.control(name))
            except NodeSilentError as error:
                return error

        return {s.name: one(s.name) for s in self.topology.services()}

    @property
    def links(self):
        return self.topology

    def server(self, service):
        return next((s.member for s in self.topology.services() if s.name == service), service)

    def wrong(self, seen=None):
        said = {m.name: Announcement(m.address, 1, 100, 7) for m in self.topology.members()}
        seen = self.views() if seen is None else seen
        return wrong_values(
            {name: view.entries for name, view in seen.items() if isinstance(view, View)}, said
        )

    def views(self):
        truth = {m.name: Entry(m.address, 1, 0, 100, 7) for m in self.topology.members()}
        silent = {name: NodeSilentError(f"no answer from {name}") for name in self.dead}
        return silent | {
            m.name: View(
                name=m.name,
                now=0.0,
                state="running",
                entries={**truth, **self.beliefs.get(m.name, {})},
                marked=[],
                originated=None,
                busy=0,
                queued=0,
                exchanges={},
                inflight=0,
                unwritten=self.unwritten,
            )
            for m in self.topology.members()
            if m.name not in self.dead
        }

    def believe(self, holder, owner="gossip-3"):
        """A node holds an address that its owner never announced."""
        self.beliefs[holder] = {owner: Entry(99, 1, 0, 100, 7)}


@pytest.fixture
def cluster():
    """A fake cluster."""
    return FakeCluster()
