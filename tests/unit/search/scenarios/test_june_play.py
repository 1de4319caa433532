"""Playing June: the writes, the immediate reads, and the scan afterwards."""

from collections import Counter
from itertools import count
from types import SimpleNamespace

import msgspec
import pytest

from straybit.backends.clock import LIVE
from straybit.backends.observers import Follower, Observation, Observers
from straybit.chaos.steady import NotSteadyError
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.workload.s3_clients import Reply
from straybit.journal.records import Alarm, Error, FalseAlarm
from straybit.search.ledger import Ledger
from straybit.search.ledger_client import Stored
from straybit.search.scenarios.june_2008 import play as june_2008
from straybit.search.scenarios.june_2008.plan import june_plan
from straybit.search.scenarios.june_2008.play import BASELINE_WRITES, June
from straybit.targets.reference.virtual.clock import SimClock
from straybit_nodes.topology import Topology

REGIONS = {"lb-1": "eu", "lb-2": "us", "lb-3": "us"}


class FakeRun:
    """A run in which every write is acknowledged, except those whose key `refuses` names."""

    topology = Topology()
    budgets = budgets_with()
    replay = ""
    started = 0.0
    cluster = SimpleNamespace(
        observers=SimpleNamespace(catch_up=lambda: None, seen=lambda _: []),
        proxy=SimpleNamespace(receipts=lambda _: []),
        clock=SimpleNamespace(pause=lambda _: None),
    )

    def __init__(self, refuses=lambda _: False):
        self.ledger = Ledger(1)
        self.told = []
        self.homes = {}
        self.gets = []
        self.scanned = None
        self.refuses = refuses
        self._seconds = count()

    def now(self):
        return float(next(self._seconds))

    def together(self, *calls, at_once=None):
        return LIVE.together(calls, at_once=at_once)

    def record(self, record):
        self.told.append(record)

    def put(self, key, body, *, balancer, mode):
        self.homes[key] = REGIONS[balancer]
        write = self.ledger.begin(key, body)
        if self.refuses(key):
            self.ledger.refuse(write)
            return Reply(False, 400, "BadDigest")
        self.ledger.ack(write)
        return Reply(True)

    def get(self, key, *, balancer, mode):
        self.gets.append(key)
        return Stored(key, "right", Reply(True))

    def regions(self):
        return ("eu", "us")

    def balancers(self, region=None):
        return [name for name, home in REGIONS.items() if region in (None, home)]

    def record_samples(self, samples):
        self.told += samples

    def home(self, key):
        return self.homes[key]

    def scan(self, pairs):
        self.scanned = dict(pairs)
        return tuple(Stored(key, "right", Reply(True)) for key in self.scanned)


@pytest.fixture
def plan():
    return june_plan(Topology(), 2)


def test_every_third_acknowledged_key_is_read_at_once(plan):
    """One in three acknowledged writes is read back, whichever balancer it used;
    refused writes are not.
    """
    refused = {write.key for write in plan.damaged}
    run = FakeRun(refused.__contains__)
    june = June(run, plan)
    june.load(plan.writes)
    assert len(run.gets) == (len(plan.writes) - len(refused)) // 3
    assert not refused & set(run.gets)
    assert {write.balancer for write in plan.writes if write.key in run.gets} == set(REGIONS)
    assert june.observed.replies.keys() == {write.key for write in plan.writes}


def test_scan_reads_what_the_ledger_knows(plan):
    """The scan reads every key tried during the fault, even if refused, but no golden keys.

    It ignores the plan.
    """
    run = FakeRun(lambda key: key.startswith("2008-md5"))
    june = June(run, plan)
    june.run_baseline()
    june.load(plan.writes)
    run.put("of somebody else", b"x", balancer="lb-1", mode="2008-plain")
    june.plan = msgspec.structs.replace(plan, balancer="lb-2", writes=())
    june.scan([])
    assert run.scanned.keys() == {*(write.key for write in plan.writes), "of somebody else"}
    assert {(run.homes[key], REGIONS[lb]) for key, lb in run.scanned.items()} == {
        ("eu", "eu"),
        ("us", "us"),
    }


def test_scan_uses_every_balancer_in_turn_but_those_that_were_named(plan):
    """A balancer that the alarm named is skipped if its region has another.

    Without an alarm, none is skipped.
    """
    run = FakeRun()
    june = June(run, plan)
    june.load(plan.writes)
    june.scan(iter([]))
    assert set(run.scanned.values()) == {"lb-1", "lb-2", "lb-3"}
    june.scan(iter(["lb-3"]))
    assert set(run.scanned.values()) == {"lb-1", "lb-2"}
    june.scan(iter(["lb-1"]))
    assert set(run.scanned.values()) == {"lb-1", "lb-2", "lb-3"}


def test_golden_failure_is_a_reason_for_no_verdict(plan):
    """A failed golden write is recorded as an error; if none fails, nothing is recorded."""
    run = FakeRun()
    good = June(run, plan)
    assert good.run_baseline()
    assert run.told == []
    assert len(good.observed.replies) >= BASELINE_WRITES
    key = next(iter(good.observed.replies))
    run = FakeRun(key.__eq__)
    bad = June(run, plan)
    assert not bad.run_baseline()
    assert [(type(record), record.host) for record in run.told] == [(Error, True)]
    assert key in run.told[0].what
    run = FakeRun()
    run.get = lambda key, **_: Stored(key, "wrong", Reply(True))
    assert not June(run, plan).run_baseline()


@pytest.mark.parametrize(
    ("turn_s", "second_s", "took_s"), [(0.25, 1.0, 2.0), (1.5, 1.5, 3.0)], ids=["fast", "slow"]
)
def test_the_golden_stretch_lasts_as_long_as_it_must(plan, turn_s, second_s, took_s):
    """The same writes are made twice with new keys, at least a second apart,
    and the stretch lasts two seconds.
    """
    run, clock = FakeRun(), SimClock()
    clock.pause(10)
    run.cluster, run.now = SimpleNamespace(clock=clock), clock.now
    run.together = lambda *calls, at_once: (clock.together(calls), clock.pause(turn_s))
    june = June(run, plan)
    assert june.run_baseline()
    assert Counter(sample.at_s - 10 for sample in june.samples.values()) == {
        0.0: BASELINE_WRITES,
        second_s: BASELINE_WRITES,
    }
    assert clock.now() - 10 == took_s


@pytest.mark.parametrize(("unit", "kind"), [("byte", "setbyte"), ("bit", "bitflip")])
def test_the_fault_is_on_every_request_that_the_balancer_relays(monkeypatch, unit, kind):
    """The balancer is faulty until it is removed; only this fault's receipts count."""
    plan = june_plan(Topology(), 2, unit=unit)
    run, armed = FakeRun(), {}
    run.cluster = SimpleNamespace(
        observers=FakeRun.cluster.observers,
        proxy=SimpleNamespace(
            add_toxic=lambda link, kind, attributes, *, stream, name: armed.update({link: kind}),
            remove_toxic=lambda link, name: armed.pop(link),
            receipts=lambda link: [
                SimpleNamespace(link=link, toxic=name) for name in ("june", "another")
            ],
        ),
    )
    june = June(run, plan)
    run.now()
    june.arm()
    assert june.observed.armed_s == 1.0
    assert armed == {
        link.name: kind
        for link in Topology().links()
        if link.name.startswith(f"{plan.balancer}:storage")
    }
    june.collect(SimpleNamespace(alarms=[], errors=[]), SimpleNamespace(excuse=""))
    assert [receipt.link for receipt in june.observed.receipts] == [*armed]
    assert {receipt.toxic for receipt in june.observed.receipts} == {"june"}
    monkeypatch.setattr(june_2008, "wait_steady", lambda *_, **__: SimpleNamespace(first_ended=0.0))
    june.take_out()
    assert armed == {}


@pytest.mark.parametrize(("late_s", "recovered_s"), [(1.5, 1.5), (-0.5, 0.0), (None, None)])
def test_recovery_counts_from_when_the_balancer_was_taken_out(
    plan, monkeypatch, late_s, recovered_s
):
    """June waits for twice the budget.

    If the cluster is still not steady, the log says what is wrong.
    """
    run = FakeRun()
    run.started = 100.0
    run.cluster = SimpleNamespace(proxy=SimpleNamespace(remove_toxic=lambda *_: None))

    def wait_steady(cluster, *, budget_s):
        assert budget_s == 2 * run.budgets["recovered"]
        if late_s is None:
            raise NotSteadyError(budget_s, ("lb-1 does not answer",))
        return SimpleNamespace(first_ended=run.started + june.observed.reverted_s + late_s)

    monkeypatch.setattr(june_2008, "wait_steady", wait_steady)
    run.now()
    june = June(run, plan)
    june.take_out()
    assert june.observed.recovered_s == recovered_s
    assert ["lb-1 does not answer" in record.what for record in run.told] == [True] * (
        late_s is None
    )


def test_lines_that_were_just_written_are_judged_too(plan, tmp_path):
    """The services' logs are read to the end, and the host's excuse is kept."""
    run, log = FakeRun(), tmp_path / "lb-1.ndjson"
    observers = Observers(Follower({"lb-1": log}))
    log.write_text('{"t": 1.0, "event": "refused"}\n')
    refusal = Observation(1.0, "lb-1", "refused", {})
    run.cluster, run.started = (
        SimpleNamespace(observers=observers, proxy=FakeRun.cluster.proxy),
        100.0,
    )
    monitor = SimpleNamespace(alarms=[], errors=[])
    for excuse in ("", "the machine stalled for 0.4 s"):
        june = June(run, plan)
        june.collect(monitor, SimpleNamespace(excuse=excuse))
        assert (june.observed.lines, june.observed.excuse, june.observed.started) == (
            [refusal],
            excuse,
            100.0,
        )


def test_what_the_monitor_tripped_over_is_on_record(plan):
    """Errors in the monitor's thread are reasons for no verdict.

    An alarm about a good balancer is a false alarm.
    """
    run = FakeRun()
    june = June(run, plan)
    june.load(plan.writes)
    innocent = next(name for name in REGIONS if name != plan.balancer)
    alarm = Alarm(name="bad-digest-alarm", culprit=innocent, at_s=0.5)
    monitor = SimpleNamespace(alarms=[alarm], errors=["ValueError: torn"])
    june.collect(monitor, SimpleNamespace(excuse=""))
    june.judge()
    (error,) = [record for record in run.told if isinstance(record, Error)]
    assert "ValueError: torn" in error.what
    assert alarm in run.told
    (false,) = [record for record in run.told if isinstance(record, FalseAlarm)]
    assert innocent in false.detail
    assert sum(
        type(record).__module__ == "straybit.search.scenarios.load" for record in run.told
    ) == len(plan.writes)


def test_samples_begin_when_their_request_did(plan):
    """Each write is a sample in its balancer's region, at the time when it began,
    and says whether it succeeded.
    """
    run = FakeRun({plan.writes[1].key}.__contains__)
    june = June(run, plan)
    for write in plan.writes[:3]:
        june.request(write)
    samples = [(sample.region, sample.at_s, sample.ok) for sample in june.samples.values()]
    assert samples == [("eu", 0.0, True), ("us", 1.0, False), ("us", 2.0, True)]
