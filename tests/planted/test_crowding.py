"""While other tests keep the processors busy, a missed limit asks for a run alone. A loss fails."""

import pytest

from straybit import InvalidTrial, Kill, Step, Storm, TrialFailed
from straybit.chaos.errors import Retry

from .memory import as_workload, replicas

KILL = [Step(Kill("gossip-1"), for_s=1)]


@pytest.fixture
def crowded(simulated, monkeypatch):
    """The simulated cluster, on which each watch has seen other tests."""
    watch_host = simulated.watch_host

    def watch_crowded_host():
        watch = watch_host()
        watch.crowding = "other tests ran"
        return watch

    monkeypatch.setattr(simulated, "watch_host", watch_crowded_host)
    return simulated


def test_any_delay_is_no_verdict(crowded):
    """Other programs explain at most four times a limit."""
    with crowded.trial(Kill("gossip-1")) as trial:
        trial.watch(1)
    with pytest.raises(InvalidTrial, match="other tests ran; recovered after") as late:
        trial.expect_recovered(within_s=0.001)
    assert late.value.retry is Retry.SLOWER


def test_one_late_round_takes_the_verdict_of_a_storm(crowded):
    """The others would otherwise outvote it, however late it was."""
    storm = Storm(rounds=1, plan=KILL, recover_within_s=0.001)
    with pytest.raises(InvalidTrial, match="round 2 of the storm: other tests ran") as late:
        with crowded.trial(storm):
            pass
    assert late.value.retry is Retry.SLOWER


def test_lost_data_counts(crowded):
    """So does the refusal of writes that comes with it."""
    nodes = replicas(crowded.clock)
    with as_workload(crowded, nodes), pytest.raises(TrialFailed, match="writes are missing"):  # noqa: PT012 - the block's end raises
        with crowded.trial(Kill("gossip-1")) as trial:
            trial.watch(1)
            for node in nodes:
                node.is_read_only = True
                node.data.clear()
