"""Trials on real services: which flip a refusal belongs to, and when a trial proves nothing."""

import os
import signal

import pytest

from straybit import BitFlip, InvalidTrial, Outcome
from straybit.chaos.trial.trial import Trial
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology

ON_PROCESSES = pytest.mark.parametrize("backend", ["process"], indirect=True)
"""Freezing a container takes longer than a message,
and who ended one is tested in tests/docker/test_containers.py.
"""

STATE = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
SMALL = Topology.sized((3, 1), (3, 1))


@pytest.fixture
def patient(rules):
    """Nothing here is about timeouts, and a busy machine may take longer for a request."""
    return rules.patient(4.0)


@pytest.fixture
def bare(pool, backend, patient):
    """A small cluster without defences."""
    return pool.get(("bare", patient), lambda: backend.start(SMALL, rules=patient))


@pytest.fixture
def defended(pool, backend, patient):
    """A small cluster with the defences of 2008."""
    defences = parse_defences("2008")
    return pool.get(
        ("defended", patient), lambda: backend.start(SMALL, defences=defences, rules=patient)
    )


def test_a_damaged_write_is_refused_by_the_node_that_got_it(defended):
    """Over a link between a balancer and a storage node: refused by name, and nothing is stored."""
    with Trial(
        defended.system, BitFlip("lb-1:storage-1", message="request", field="body", bit=9)
    ) as trial:
        trial.expect_detected(by="content-checksum", within_s=5)
    trial.expect_contained()
    trial.expect_outcome(Outcome.DETECTED)
    assert [found.service for found in trial.record.detections] == ["storage-1"]
    assert trial.record.unread == ()


@pytest.mark.slow
def test_a_reply_that_the_client_itself_refuses_is_detected(defended):
    """The client's own checksum notices, within time and by name."""
    flip = BitFlip("client:lb-1", message="reply", field="body", bit=9, direction="down", ordinal=1)
    with Trial(defended.system, flip) as trial:
        trial.expect_detected(by="client:checksum", within_s=5)
    trial.expect_outcome(Outcome.DETECTED)


@pytest.mark.slow
def test_a_frame_that_is_refused_in_part_is_detected(defended):
    """The body arrives in pieces, and its checksum is wrong before the rest has arrived."""
    with Trial(
        defended.system, BitFlip("gossip-1:gossip-2", message="state", field="length", bit=3)
    ) as trial:
        cut = {"average_size": 20, "size_variation": 0, "delay": 2000}
        defended.network.add_toxic(
            "gossip-1:gossip-2", "slicer", cut, stream="upstream", name="cut"
        )
        try:
            trial.expect_detected(by="gossip-crc", within_s=2)
        finally:
            defended.network.remove_toxic("gossip-1:gossip-2", "cut")
    trial.expect_outcome(Outcome.DETECTED)


@pytest.mark.slow
@ON_PROCESSES
def test_a_message_that_was_never_read_proves_nothing(backend, rules):
    """The receiver's kernel acknowledges the message, but the process dies before reading it."""
    flip = BitFlip("gossip-1:gossip-2", message="digest", field="since", bit=3)
    # with timers, a digest could be flipped and read before the receiver is paused
    with backend.start(Topology.gossip_only(3), rules=rules, ticks=False) as cluster:
        with pytest.raises(  # noqa: PT012 - it raises when the block is left
            InvalidTrial, match="gossip-2 acknowledged the flipped message but never read it"
        ):
            with Trial(cluster.system, flip, budgets={"detected": 0.2, "recovered": 0.1}) as trial:
                cluster.pause("gossip-2")
                assert trial.wait_delivered(5)
                cluster.kill("gossip-2")
                cluster.restart("gossip-2")


@pytest.mark.slow
@ON_PROCESSES
def test_a_process_that_somebody_else_kills_proves_nothing(gossip):
    """The exit is not attributed to the flip, whether or not the flip reached the process."""
    with (
        pytest.raises(InvalidTrial, match="gossip-3: another process killed it with SIGKILL"),
        Trial(gossip.system, STATE, budgets={"recovered": 0.5}),
    ):
        os.kill(gossip.pid("gossip-3"), signal.SIGKILL)


def test_a_write_that_lands_under_another_key_is_lost(bare):
    """This holds every time, because no earlier trial has written the key that this one misses."""
    last = len("/straybit-trial/t00000/0") - 1
    lost = BitFlip(
        "lb-1:storage-1", message="request", field="target", bit=8 * last + 3
    )  # makes an 8 of a 0
    for _ in range(2):
        with Trial(
            bare.system, lost, budgets={"detected": 0.1}
        ) as trial:  # no node logs the key that was sent
            trial.expect_outcome(Outcome.SILENT)
        assert "as if it were not there" in trial.record.why


def test_faults_of_a_host_that_a_test_leaves_are_a_doubt(bare):
    """A full or slow disk and a wrong clock are found,
    and a cluster that has one is not used again.
    """
    control = bare.control("storage-2")
    for change, undo, line in (
        (lambda: control.disk(free=0), control.disk, "storage-2: its disk has 0 bytes free"),
        (lambda: control.disk(delay_ms=5), control.disk, "storage-2: its disk is 0.005 s slower"),
        (lambda: control.clock(-7), lambda: control.clock(0), "storage-2: its clock is -7 s wrong"),
    ):
        change()
        assert line in list(bare.traces())
        assert not bare.prove_clean()
        undo()
    assert list(bare.traces()) == []
