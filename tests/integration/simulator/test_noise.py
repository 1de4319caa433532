"""Latency, jitter and loss of the simulated network, and that no verdict depends on them."""

import pytest

from straybit.backends import BackendError
from straybit.backends.virtual.network import FAIR, Noise
from straybit.targets.reference.probe import wait_steady
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.defences import GROUPS
from straybit_nodes.topology import Topology

STORMY = Noise(latency_s=0.002, jitter_s=0.05, loss=0.02)


@pytest.fixture
def storm(tmp_path):
    """Let six members gossip on a noisy network.

    Return the exchanges, the wrong values and all log lines.
    """

    def play(*, seed=1, defences=()):
        with (
            SimBackend(STORMY) as backend,
            backend.start(Topology.gossip_only(6), seed=seed, defences=defences) as cluster,
        ):
            cluster.clock.pause(6.0)
            views = cluster.views().values()
            exchanges = {
                result: sum(view.exchanges[result] for view in views) for result in ("ok", "failed")
            }
            return exchanges, cluster.wrong(), cluster.observers.seen()

    return play


def test_lost_messages_fail_exchanges_and_harm_nothing(storm):
    """With one message in fifty lost, some exchanges fail, but no wrong value is accepted."""
    exchanges, wrong, _ = storm()
    assert exchanges["failed"] > 5
    assert exchanges["ok"] > 5 * exchanges["failed"]
    assert wrong == ()


def test_weather_is_drawn_from_the_seed_alone(storm):
    """Two noisy runs with the same seed have identical logs; another seed gives different ones."""
    one = storm()
    assert one == storm()
    assert one[2] != storm(seed=2)[2]


def test_jitter_lets_messages_of_different_connections_overtake():
    """Two simultaneous connections are answered in order without jitter,
    and in either order with it.
    """

    def first(noise, seed):
        over = []
        with (
            SimBackend(noise) as backend,
            backend.start(Topology.gossip_only(3), seed=seed, ticks=False) as cluster,
        ):

            def exchange(name):
                cluster.control(name).exchange("gossip-3")
                over.append(name)

            cluster.side_by_side(exchange, ("gossip-1", "gossip-2"))
        return over[0]

    assert {first(Noise(), seed) for seed in range(3)} == {"gossip-1"}
    assert {first(FAIR, seed) for seed in range(4)} == {"gossip-1", "gossip-2"}


def test_checksums_see_no_damage_in_any_weather(storm):
    """Noise is not corruption: with every defence on, no message is refused."""
    _, _, lines = storm(defences=GROUPS["all"])
    assert "started" in {line.kind for line in lines}
    assert [line for line in lines if line.kind == "refused"] == []


def test_a_cluster_is_steady_in_bad_weather():
    """The backend takes its noise as an argument, and a noisy cluster still converges."""
    with (
        SimBackend(Noise(jitter_s=0.01)) as backend,
        backend.start(Topology.gossip_only(6)) as cluster,
    ):
        wait_steady(cluster, budget_s=5)


@pytest.mark.parametrize("wrong", [{"latency_s": -1.0}, {"jitter_s": -0.1}, {"loss": 1.5}])
def test_weather_that_cannot_be_is_refused(wrong):
    """Negative times and shares above 1 are refused with a one-line error."""
    with pytest.raises(ValueError, match="is invalid"):
        Noise(**wrong)


def test_everything_lost_means_nobody_knows_anybody():
    """With every message lost no exchange succeeds: the loss is real."""
    with (
        SimBackend(Noise(loss=1.0), agree_s=3.0) as backend,
        pytest.raises(BackendError, match="did not reach agreement within 3 s"),
    ):
        backend.start(Topology.gossip_only(3))
