"""The trials of one test: numbered, with its budgets, and each with the command that replays it."""

import pytest

from straybit import BitFlip
from straybit.chaos.faults.host_faults import Kill
from straybit.chaos.trial.trials import Trials, replay_command
from straybit.target import System
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.flip import FlipIdError

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)


def test_each_trial_of_a_test_is_kept(cluster, monkeypatch):
    """Each trial of a test is kept, and its command is known before it starts,
    in case the test is killed.
    """
    shocks = []
    monkeypatch.setattr(ClusterSystem, "aftershock", lambda _: shocks.append(trials.made) or ())
    system, told = ClusterSystem(cluster), []
    system.found_as = "shop:Shop"
    trials = Trials(system, id="test_x", budgets={"recovered": 0.3}, on_trial=told.append)
    with trials(FLIP) as first:
        pass
    second = trials(FLIP, title="mine", aftershock=True)
    assert trials.made == (first, second)
    assert (first.id, second.id, second.record) == ("t1", "t2", None)
    with second:
        pass
    assert shocks == [trials.made]
    assert (first.record.title, first.record.budgets["recovered"], first.record.replay) == (
        "test_x",
        0.3,
        told[0],
    )
    assert told == [
        (f"straybit replay {FLIP} --target shop:Shop{shock} --seed 0 --budget recovered=0.3s")
        for shock in ("", " --aftershock")
    ]


def test_without_a_name_the_system_says_how_a_trial_is_replayed(cluster):
    """An aftershock is added to the system's command, if it has one."""
    system = ClusterSystem(cluster)
    system.replay_command = lambda flips, budgets: f"replay {len(flips)} {budgets}"
    assert replay_command(system, [FLIP], {}) == "replay 1 {}"
    assert replay_command(system, [FLIP], {}, aftershock=True) == "replay 1 {} --aftershock"
    system.replay_command = lambda flips, budgets: ""
    assert replay_command(system, [FLIP], {}, aftershock=True) == ""


def test_a_fault_of_a_host_is_sent_to_the_cluster():
    """The error says where to pass it."""
    with pytest.raises(FlipIdError, match="acts on a host, not on a link"):
        Trials(System())(Kill("db"))
