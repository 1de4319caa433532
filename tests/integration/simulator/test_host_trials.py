"""Trials during which a host fails, on virtual time: what the fault did is part of the verdict."""

import itertools

import pytest

from straybit import BitFlip, BitRot, InvalidTrial, Kill, Pause, Restart, WrongClock
from straybit.backends import BackendError, StillRunningError
from straybit.chaos.errors import Retry
from straybit_faults.flip import FlipIdError
from straybit_nodes.topology import Topology

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
CONTROL = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62, control=True)


@pytest.mark.slow
def test_a_client_that_reads_rotten_data_is_an_effect(cluster):
    """Every replica has the same wrong bit, and no defence is on."""
    running = cluster()
    s3 = running.s3("lb-1")
    s3.create_bucket("box")
    s3.put("box", "price", b"19.99")
    with running.trial(CONTROL) as trial:
        for node in ("storage-1", "storage-2", "storage-3"):
            with running.fault(BitRot(node, "box", "price", 1, 1)):
                pass
        trial.expect_outcome("SILENT")
    assert trial.record.why == "GET /box/price returned a byte that was corrupted on disk"
    with running.trial(CONTROL) as later:
        later.expect_outcome("MASKED")


@pytest.mark.slow
def test_damage_that_spread_proves_that_its_receiver_read_the_message(cluster):
    """Although the receiver was killed afterwards, and its list of messages is lost."""
    running = cluster(Topology(), seed=1, recovered_s=0.5)
    with running.trial(FLIP) as trial:
        trial.expect_outcome("SPREAD")
        assert trial.wait_delivered(5)
        with running.fault(Kill("gossip-2")):
            pass


def test_only_storage_nodes_have_a_clock(cluster):
    """The error lists them."""
    running = cluster()
    with pytest.raises(
        FlipIdError,
        match="WrongClock needs a storage node; there are storage-1, storage-2, storage-3",
    ):
        with running.fault(WrongClock("gossip-2", 3600)):
            pass


@pytest.mark.parametrize("in_trial", [True, False])
@pytest.mark.parametrize(
    ("fault", "method"), [(Kill, "kill"), (Pause, "pause"), (Restart, "terminate")]
)
def test_a_fault_that_was_not_applied_has_no_verdict(cluster, monkeypatch, fault, method, in_trial):
    """The whole group runs afterwards, even if the failed attempt has taken effect late."""
    running = cluster()
    services = running._services
    act = getattr(services, method)

    def fail_once(*names):
        act(*names)
        if "storage-2" in names:
            monkeypatch.setattr(services, method, act)
            raise StillRunningError("too busy")

    def apply(group):
        if in_trial:
            with running.trial(fault(group)):
                pass
        else:
            getattr(running, fault.__name__.lower())(group)

    monkeypatch.setattr(services, method, fail_once)
    with pytest.raises(InvalidTrial, match="could not be applied: too busy") as raised:
        apply(running.topology.service("storage-2").region)
    assert raised.value.retry is Retry.AGAIN
    assert not running.away()


def test_a_kill_that_fails_for_any_reason_leaves_the_group_running(cluster, monkeypatch):
    """The error is passed on as it is."""
    running = cluster()
    kill = running._services.kill

    def fail_once(*names):
        monkeypatch.setattr(running._services, "kill", kill)
        kill(*names[:-1])
        raise BackendError("no answer")

    monkeypatch.setattr(running._services, "kill", fail_once)
    with pytest.raises(BackendError, match="no answer"):
        running.kill(running.topology.service("storage-2").region)
    assert not running.away()


@pytest.mark.parametrize(
    ("bits", "outcome"),
    [([1], "SILENT"), ([1, 1], "MASKED"), ([1, 1, 1], "SILENT"), ([1, 2, 1], "SILENT")],
)
def test_a_bit_that_rots_twice_is_right_again(cluster, bits, outcome):
    """An object is rotten only if it differs from the one that was written."""
    running = cluster(Topology.sized(eu=(3, 1)))
    s3 = running.s3("lb-1", checksum=None)
    assert s3.create_bucket("box").ok
    assert s3.put("box", "price", b"19.99").ok
    with running.trial() as trial:
        for bit, node in itertools.product(bits, ("storage-1", "storage-2", "storage-3")):
            with running.fault(BitRot(node, "box", "price", 1, bit)):
                pass
        trial.expect_outcome(outcome)
