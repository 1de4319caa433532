"""The interface of a run that scenarios use: clients, the ledger, scans and samples."""

from types import SimpleNamespace

import pytest

from straybit.chaos.workload.s3_clients import Reply
from straybit.journal.file import Journal
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.search.ledger import digest
from straybit.search.ledger_client import BUCKET
from straybit.search.scenarios import run as run_module
from straybit.search.scenarios.load import RequestResult
from straybit.search.scenarios.run import Run
from straybit.targets.reference.restore import RestoreError, StageResult
from straybit.targets.reference.virtual.clock import SimClock
from straybit_nodes.gossip.rules import Rules

GONE = Reply(False, 0, "ReadTimeoutError")
BUSY = Reply(False, 503, "SlowDown")


def test_acknowledged_write_is_read_back_right(run, world):
    """A read is right if it returns what was written, and wrong if it returns something else."""
    assert run.put("k", b"body", balancer="lb-1").ok
    assert run.get("k", balancer="lb-1").verdict == "right"
    world.objects["k"] = b"Body"
    assert run.get("k", balancer="lb-1").verdict == "wrong"
    del world.objects["k"]
    assert run.get("k", balancer="lb-1").verdict == "lost"
    assert {bucket for _, _, bucket, _ in world.calls} == {BUCKET}


def test_4xx_refuses_the_write(run, world):
    """The value of a refused write must not be stored."""
    world.say("k", Reply(False, 400, "BadDigest"))
    run.put("k", b"body", balancer="lb-1")
    assert run.ledger.expected("k") == {None}
    world.objects["k"] = b"body"
    assert run.get("k", balancer="lb-1").verdict == "wrong"


@pytest.mark.parametrize("reply", [BUSY, GONE])
def test_unanswered_write_stays_open(run, world, reply):
    """After a 5xx or no reply, the value may or may not be stored."""
    world.say("k", reply)
    run.put("k", b"body", balancer="lb-1")
    assert run.ledger.expected("k") == {None, digest(b"body")}


def test_home_is_the_region_of_the_write(run):
    """A key's region is recorded when it is written, whether or not the write succeeds."""
    run.put("near", b"x", balancer="lb-1")
    run.put("far", b"x", balancer="lb-3")
    assert (run.home("near"), run.home("far")) == ("eu", "us")
    with pytest.raises(KeyError):
        run.home("never")


def test_scan_tries_errors_again_and_nothing_else(run, world):
    """A read is retried after an error, but not if it is right, wrong or lost."""
    run.cluster.clock = SimClock()
    for key in ("right", "wrong", "lost", "slow"):
        run.put(key, b"body", balancer="lb-1")
    world.objects["wrong"] = b"other"
    del world.objects["lost"]
    world.say("slow", BUSY, GONE)
    world.calls.clear()
    found = run.scan((key, "lb-1") for key in ("right", "wrong", "lost", "slow"))
    assert [(s.key, s.verdict) for s in found] == [
        ("right", "right"),
        ("wrong", "wrong"),
        ("lost", "lost"),
        ("slow", "right"),
    ]
    asked = [key for _, _, _, key in world.calls]
    assert {key: asked.count(key) for key in asked} == {
        "right": 1,
        "wrong": 1,
        "lost": 1,
        "slow": 3,
    }


def test_scan_gives_up_in_time(run, world):
    """A key that cannot be read is reported as an error after the time limit."""
    run.cluster.clock = SimClock()
    world.say("k", *[BUSY] * 100)
    began = run.cluster.clock.now()
    (found,) = run.scan([("k", "lb-1")])
    assert (found.verdict, found.reply) == ("error", BUSY)
    assert 5.0 <= run.cluster.clock.now() - began < 5.2


@pytest.mark.parametrize(
    ("how", "requests"), [({}, [12, 20]), ({"pace": 2.0}, [6, 10])], ids=["usual", "slow motion"]
)
def test_the_load_grows_with_the_region_and_slows_with_the_run(cluster, tmp_path, how, requests):
    """Three and five storage nodes get two requests a second each, for two seconds;
    slow motion halves that.
    """
    cluster.clock, cluster.spec.rules = SimClock(), Rules()
    with Journal(tmp_path / "journal.ndjson", clock=cluster.clock.now) as journal:
        run = Run(cluster, journal, seed=3, budgets={}, **how)
        with run.load(lambda *_: True, per_storage=2) as load:
            cluster.clock.pause(1.99)
    assert [load.success(region, 0, 2).ok for region in ("eu", "us")] == requests


def test_samples_are_put_into_their_bins(run):
    """Samples are counted in half-second bins, by region."""
    seconds = [
        ("eu", 0.0, True),
        ("eu", 0.499, False),
        ("eu", 0.5, True),
        ("us", 0.7, True),
        ("us", 2.0, False),
    ]
    run.record_samples(RequestResult(region, at_s, ok) for region, at_s, ok in seconds)
    assert [(s.region, s.at_s, s.ok, s.total) for s in run.told] == [
        ("eu", 0.0, 1, 2),
        ("eu", 0.5, 1, 1),
        ("us", 0.5, 1, 1),
        ("us", 2.0, 0, 1),
    ]


def test_bucket_that_a_region_does_not_take_ends_the_run(run, world):
    """Each region is asked through one balancer, with retries.

    The error names a region that keeps refusing.
    """
    run.cluster.clock = SimClock()
    run.create_buckets()
    assert [(call, endpoint) for call, endpoint, _, _ in world.calls] == [
        ("bucket", "http://lb-1"),
        ("bucket", "http://lb-2"),
    ]
    world.say("", Reply(True), BUSY, Reply(True))
    run.create_buckets()
    world.say("", Reply(True), *[BUSY] * 200)
    with pytest.raises(
        RuntimeError, match="region us could not create the bucket straybit within 5 s"
    ):
        run.create_buckets()


def test_an_expectation_is_recorded_and_returned(run):
    """The scenario can act on the result."""
    assert run.expect("it holds", True)
    assert not run.expect("it stays", False, "1 of 2")
    assert [(e.text, e.met, e.detail) for e in run.told] == [
        ("it holds", True, ""),
        ("it stays", False, "1 of 2"),
    ]


@pytest.mark.parametrize(
    ("text", "detail", "is_named"),
    [
        ("it spreads to both regions", "", True),
        ("it comes true", "gossip-2 holds 7", True),
        ("nothing is lost", "1 of 2", False),
        ("no widespread failure", "", False),
        ("it is masked", "", False),
    ],
)
def test_a_dangerous_outcome_is_expected_if_an_expectation_names_it(run, text, detail, is_named):
    """An expectation may name the outcome or quote its reason.

    Any other dangerous outcome fails the run.
    """
    run.record(Trial(id="t1", outcome=Outcome.SPREAD, why="gossip-2 holds 7"))
    run.record(Trial(id="t2", outcome=Outcome.CRASH))
    run.record(Trial(id="t3", outcome=Outcome.MASKED))
    run.expect(text, True, detail)
    assert run.told[-1].about == (("t1",) if is_named else ())


def test_a_trial_has_the_runs_budgets_and_clock(run, monkeypatch):
    """The trial's times count from the run's start.

    It raises nothing, since the run's expectations judge it.
    """

    def make_trial(cluster, *flips, **how):
        return SimpleNamespace(begun=False, released_at=0.0, **how)

    monkeypatch.setattr(run_module, "Trial", make_trial)
    trial = run.trial("t1", "flip", title="mine", drive=True)
    assert (trial.budgets, trial.start, trial.raises) == (run.budgets, run.started, False)
    assert (trial.title, trial.drive, trial.replay) == ("mine", True, run.replay)
    assert run.unrecorded() == ()
    again = run.trial("t1", "again")
    assert not again.drive
    trial.begun = again.begun = True
    assert run.unrecorded() == ("t1", "t1")
    run.record(Trial(id="t1", outcome=Outcome.MASKED))
    assert run.unrecorded() == ("t1",)


def test_phases_and_stages_are_on_record_in_the_runs_seconds(run, monkeypatch):
    """A phase that raises is recorded too.

    A restore records its stages and returns whether it finished.
    """
    with pytest.raises(KeyError), run.phase("flips"):
        raise KeyError
    (phase,) = run.told
    assert (phase.name, 0 <= phase.at_s <= phase.until_s < 5) == ("flips", True)

    def restores(*_, budget_s, on_stage):
        assert budget_s == 3.0
        on_stage(StageResult("stop all", run.started + 1, run.started + 2, note="14 services"))
        on_stage(
            StageResult("silence", run.started + 2, run.started + 4, ok=False, note="no silence")
        )
        raise RestoreError("no silence", ("gossip-1",))

    monkeypatch.setattr(run_module, "restore", restores)
    restored, began_s = run.restore("staged", budget_s=3.0)
    assert (restored, 0 <= began_s < 5) == (False, True)
    first, second, line = run.told[1:]
    assert (first.name, first.at_s, first.until_s, first.ok, first.note) == (
        "stop all",
        1.0,
        2.0,
        True,
        "14 services",
    )
    assert (second.name, second.ok, line.service, line.what) == (
        "silence",
        False,
        "restore",
        "no silence",
    )
    assert run.said == ["flips", "stop all", "silence"]
    monkeypatch.setattr(run_module, "restore", lambda *_, **__: None)
    assert run.restore("none", budget_s=3.0)[0]


def test_clients_are_made_once_and_closed(run, world):
    """One client for each balancer and mode, shared, and closed with the run."""
    assert run.client("lb-1") is run.client("lb-1")
    assert run.client("lb-1") is not run.client("lb-1", "2008-md5")
    run.close()
    assert world.closed == ["http://lb-1"] * 2
