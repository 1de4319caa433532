"""Each gate of a restore stays shut while its condition fails.

import itertools
Each test breaks one thing in a simulated cluster.
"""

import itertools

import msgspec
import pytest

from straybit.backends import BackendError
from straybit.targets.reference.control import ControlError
from straybit.targets.reference.restore import RestoreError, restore

NAMED = "gossip-2"
BUDGET_S = 15.0
SOON_S = 0.3
"""Enough to reach the gates up to that of the first batch."""


@pytest.fixture
def here(cluster):
    """A small cluster."""
    return cluster()


def amiss(here, method, change, of=NAMED):
    """Replace the answers of a node's control port; `change` gets the real answer."""
    control = here.control(of)
    true = getattr(control, method)
    setattr(control, method, lambda *args, **named: change(lambda: true(*args, **named)))


def refuses(_):
    raise ControlError("gossip-2: no")


def shut(here, recovery="staged", *, budget_s=BUDGET_S, **how):
    """Return the stage that failed, which must be the last one, its message, and the culprits."""
    heard = []
    with pytest.raises(RestoreError) as caught:
        restore(here, recovery, budget_s=budget_s, on_stage=heard.append, **how)
    error = caught.value
    assert tuple(heard) == error.stages
    assert [stage.ok for stage in error.stages] == [True] * (len(error.stages) - 1) + [False]
    assert error.stages[-1].note == str(error)
    return error.stages[-1].name, str(error), error.culprits


def test_a_restore_goes_through_every_gate(here):
    """On a healthy cluster, all stages succeed and report what they found,
    and the cluster is clean afterwards.
    """
    found = restore(here, "staged", budget_s=BUDGET_S)
    notes = {stage.name: stage.note for stage in found.stages}
    assert all(stage.ok for stage in found.stages)
    assert all(a.ended <= b.began for a, b in itertools.pairwise(found.stages))
    assert [*notes][:4] == ["stop all", "drain", "clear all", "cleared"]
    assert notes["stop all"] == ""
    assert notes["drain"].startswith("no new messages after ")
    assert notes["clear all"] == "14 services"
    assert notes["cleared"] == "14 services know only themselves"
    assert notes["start storage-1 to gossip-2"] == "2 members agree"
    assert notes["region eu"] == notes["region us"] == "steady"
    assert here.prove_clean()


@pytest.mark.parametrize(
    ("change", "says"),
    [
        (
            lambda true: msgspec.structs.replace(true(), state="running"),
            "gossip-2 is running with 0 requests in flight",
        ),
        (
            lambda true: msgspec.structs.replace(true(), inflight=2),
            "gossip-2 is stopped with 2 requests in flight",
        ),
        (refuses, "gossip-2: no"),
    ],
    ids=["runs", "serves", "is mute"],
)
@pytest.mark.slow
def test_the_drain_waits_for_a_node_that_is_not_idle(here, change, says):
    """A node that runs, still serves or does not answer keeps the first gate shut, and is named."""
    amiss(here, "view", change)
    assert shut(here, budget_s=SOON_S) == ("drain", f"traffic did not stop: {says}", (NAMED,))


@pytest.mark.slow
def test_the_drain_waits_for_a_node_that_still_gossips(here):
    """The node reports that it is stopped and idle, but its count of frames keeps rising."""
    frames = itertools.count()
    amiss(here, "metric", lambda _: float(next(frames)))
    assert shut(here, budget_s=SOON_S) == (
        "drain",
        "traffic did not stop: gossip-2 is still gossiping",
        (NAMED,),
    )


@pytest.mark.parametrize(("method", "stage"), [("stop", "stop all"), ("clear", "clear all")])
def test_a_node_that_refuses_a_command_ends_the_restore(here, method, stage):
    """A node that fails to stop or to clear its state ends the restore at once."""
    amiss(here, method, refuses)
    assert shut(here) == (stage, "gossip-2: no", (NAMED,))


def test_not_cleared_while_one_remembers(here):
    """A node that was not cleared is named with the members that it still knows.

    So is one that does not answer.
    """
    stage, says, culprits = shut(here, keep_state=[NAMED])
    assert (stage, culprits) == ("cleared", (NAMED,))
    assert "gossip-2 still remembers gossip-1, gossip-3" in says


def test_not_cleared_while_one_is_wrong_about_itself(here):
    """The node knows no other member, but has also lost its own entry."""

    def older(true):
        view = true()
        if set(view.entries) == {NAMED}:
            entry = msgspec.structs.replace(view.entries[NAMED], address=7)
            return msgspec.structs.replace(view, entries={NAMED: entry})
        return view

    amiss(here, "view", older)
    stage, says, culprits = shut(here)
    assert (stage, culprits) == ("cleared", (NAMED,))
    assert says.startswith("not cleared: gossip-2")


def test_not_cleared_while_one_cannot_be_looked_at(here):
    """A node that stops answering after it was cleared may still hold any state."""
    cleared = []
    amiss(here, "clear", lambda true: cleared.append(true()))
    amiss(here, "view", lambda true: refuses(true) if cleared else true())
    assert shut(here) == ("cleared", "not cleared: gossip-2: no", (NAMED,))


def test_a_batch_waits_until_its_views_agree(here, monkeypatch):
    """No further node is resumed while any disagreement remains."""
    monkeypatch.setattr(here, "disagreements", lambda names=None, **_: ("gossip-1 lacks gossip-2",))
    stage, says, culprits = shut(here, budget_s=SOON_S)
    assert culprits == ("gossip-1",)
    assert stage.startswith("start ")
    assert says == "the batch does not agree: gossip-1 lacks gossip-2"
    assert {here.control(name).healthz().state for name in ("gossip-4", "lb-2")} == {"stopped"}


def test_a_region_waits_until_requests_succeed(here, monkeypatch):
    """If writes through a balancer fail, the next region is not resumed."""
    failures = ("put through lb-1 failed: 503 SlowDown" for _ in itertools.count())
    here.keep("steady:lb-1", lambda: failures)
    stage, says, _ = shut(here, budget_s=3.0)
    assert stage == "region eu"
    assert "put through lb-1 failed" in says
    assert here.control("gossip-4").healthz().state == "stopped"


def test_a_cluster_in_which_one_was_given_up_is_not_clean(here):
    """A healthy node that another has marked as failed gets no messages,
    so no trial begins there.
    """
    assert here.prove_clean()
    amiss(here, "view", lambda true: msgspec.structs.replace(true(), marked=("gossip-3",)))
    assert here.doubts() == ("gossip-2 has marked gossip-3 as failed",)
    assert not here.prove_clean()


def test_a_rolling_restart_names_who_does_not_come_back(here, monkeypatch):
    """The restart stops at the first server that cannot be started again."""
    restarted = []

    def restart(name):
        restarted.append(name)
        if name == NAMED:
            raise BackendError("gossip-2 did not start")

    monkeypatch.setattr(here, "restart", restart)
    assert shut(here, "rolling") == (
        "restart storage-2 and gossip-2",
        "gossip-2 did not start",
        (NAMED,),
    )
    assert set(restarted) == {"storage-1", "gossip-1", "storage-2", "gossip-2"}


def test_a_rolling_restart_takes_one_server_after_another(here):
    """Every process is replaced and keeps its data.

    If time runs out, the restart reports its progress.
    """
    order = [f"storage-{n} and gossip-{n}" for n in range(1, 7)] + ["lb-1", "lb-2"]
    assert [stage.name for stage in restore(here, "rolling").stages] == [
        f"restart {names}" for names in order
    ]
    with pytest.raises(RestoreError, match="ran out of time before storage-1") as caught:
        restore(here, "rolling", budget_s=0)
    assert caught.value.stages == ()


@pytest.mark.parametrize("stage", ["drain", "cleared"])
def test_a_gate_names_everybody_who_keeps_it_shut(here, stage):
    """A node that does not answer does not hide problems of the next one."""
    due = []
    amiss(here, "stop" if stage == "drain" else "clear", lambda true: due.append(true()))
    for name in (NAMED, "gossip-3"):
        amiss(here, "view", lambda true: refuses(true) if due else true(), of=name)
    assert shut(here, budget_s=SOON_S)[::2] == (stage, (NAMED, "gossip-3"))


def test_whoever_is_away_is_started_first(here):
    """A dead and a frozen service have state on their disks:
    both are restarted, and then stopped like all others.
    """
    here.kill("gossip-2")
    here.pause("storage-5")
    first = restore(here, "staged", budget_s=BUDGET_S).stages[0]
    assert sorted(first.note.removeprefix("restarted first: ").split(", ")) == [
        "gossip-2",
        "storage-5",
    ]
    assert here.prove_clean()
