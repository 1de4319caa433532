"""Stepped gossip on virtual time:
flips go through the proxy's own editor, and two runs are the same.
"""

import msgspec
import pytest

from straybit.chaos.faults.flips import BitFlip, toxic_of
from straybit.targets.reference.beliefs import Announcement, wrong_values
from straybit.targets.reference.stepped import cores
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit_nodes.gossip.core import Core
from straybit_nodes.topology import GENERATION

LINK = "gossip-1:gossip-2"


def arm(stage, *flips):
    """Aim at what comes next, as a trial does."""
    stage.watch(flips[0].link, flips[0].direction)
    for number, flip in enumerate(flips):
        toxic = toxic_of(flip, stage.links)
        stage.proxy.add_toxic(
            toxic.link, toxic.kind, toxic.attributes, stream=toxic.stream, name=f"t{number}"
        )


def introduced(stage):
    first, *others = stage.topology.owners()
    for name in (*others, *others):
        assert stage.exchange(name, first)
    for number, name in enumerate(stage.topology.owners()):
        for _ in range(number + 2):
            stage.heartbeat(name)
    for name in stage.topology.owners()[2:]:
        assert stage.exchange(name, first)
    return stage


def wrong(stage):
    addresses = {member.name: member.address for member in stage.topology.members()}
    truth = {
        name: Announcement(at, 1, GENERATION, number)
        for number, (name, at) in enumerate(addresses.items(), 2)
    }
    return wrong_values(stage.views(), truth)


def flipped(defences=(), field="gossip-3.version", bit=62, **how):
    stage = introduced(CoreMembers(3, defences=defences))
    arm(stage, BitFlip(LINK, message="state", field=field, bit=bit, **how))
    went_well = stage.exchange("gossip-1", "gossip-2")
    stage.proxy.reset()
    return stage, went_well


def test_an_undefended_receiver_believes_a_flipped_version_and_spreads_it():
    """The receiver holds the wrong value after the flip,
    and every node does after talking to it.
    """
    stage, _ = flipped()
    assert {(w.holder, w.field) for w in wrong(stage)} == {("gossip-2", "version")}
    stage.exchange("gossip-1", "gossip-2")
    stage.exchange("gossip-3", "gossip-1")
    assert {w.holder for w in wrong(stage)} == set(stage.topology.owners())
    assert stage.notices() == []


def test_a_checksum_notices_by_the_crc_that_the_receipt_names():
    """With `gossip-crc`, no wrong value is accepted, and the refusal names the flipped frame."""
    stage, _ = flipped(["gossip-crc"])
    (receipt,) = stage.proxy.receipts()
    (noticed,) = stage.notices()
    assert (noticed.by, noticed.service, noticed.about) == (
        "gossip-crc",
        "gossip-2",
        f"crc {receipt.crc}",
    )
    assert receipt.flip == f"1/{LINK}/up/state/0/gossip-3.version/62"
    assert (receipt.before ^ receipt.after) == 1 << receipt.byte_bit
    assert receipt.sent <= receipt.delivered == stage.felt(receipt)
    assert wrong(stage) == ()


def test_a_repaired_flip_passes_the_checksum():
    """Damage that precedes the checksum is accepted in spite of `gossip-crc`."""
    stage, _ = flipped(["gossip-crc"], repair=True)
    assert stage.notices() == []
    assert {w.holder for w in wrong(stage)} == {"gossip-2"}


def test_a_control_leaves_a_receipt_and_nothing_else():
    """A control changes no bit, and nobody notices anything."""
    stage, went_well = flipped(["gossip-crc"], control=True)
    (receipt,) = stage.proxy.receipts()
    assert receipt.control
    assert went_well
    assert (stage.notices(), wrong(stage)) == ([], ())


def test_an_inflated_length_ends_as_a_frame_cut_short():
    """The end of the stream is judged as on a socket:
    a length that asks for more than comes is a parse error.
    """
    stage, _ = flipped(field="length", bit=3)
    assert [noticed.by for noticed in stage.notices()] == ["parse"]
    assert wrong(stage) == ()


def test_a_flip_downwards_fails_the_exchange_and_settles():
    """A reply that is refused fails its exchange; the next one is fine and nobody stays marked."""
    stage, went_well = flipped(["gossip-crc"], field="gossip-2.version", direction="down")
    assert not went_well
    assert stage.exchange("gossip-1", "gossip-2")
    assert not any(stage.marked().values())


def test_an_address_that_nobody_has_costs_the_time_out():
    """A poisoned address is a black hole:
    the exchange fails after the connect timeout, in virtual time.
    """
    stage, _ = flipped(field="gossip-3.address", bit=30)
    began = stage.now()
    assert not stage.exchange("gossip-2", "gossip-3")
    assert stage.now() - began >= 0.25
    assert "gossip-3" in stage.marked()["gossip-2"]


def test_a_message_that_never_comes_leaves_no_receipt_and_says_what_came():
    """An ordinal that is never reached has no receipt.

    The messages that did come are counted by kind.
    """
    stage, _ = flipped(ordinal=7)
    assert stage.proxy.receipts() == []
    assert stage.came() == {"digest": 1, "state": 1}


def test_a_restart_keeps_the_generation_and_forgets_the_rest():
    """A poisoned generation is on its owner's disk;
    what the owner knew of others is gone until they talk.
    """
    stage, _ = flipped(field="gossip-3.generation", bit=40)
    stage.exchange("gossip-3", "gossip-2")
    stage.kill("gossip-3")
    assert "gossip-3" not in stage.views()
    stage.start("gossip-3")
    view = stage.views()["gossip-3"]
    assert set(view) == {"gossip-3"}
    assert view["gossip-3"].generation != GENERATION


def test_two_runs_of_a_seed_are_identical_to_the_byte():
    """Two stages with the same seed have byte-identical observable state."""

    def seen():
        stage, _ = flipped(
            ["gossip-crc", "value-bounds"], field="gossip-3.generation", bit=50, repair=True
        )
        return msgspec.json.encode(
            [stage.proxy.receipts(), stage.notices(), stage.views(), stage.now()]
        )

    assert seen() == seen()


class Touchy(Core):
    """A node that crashes when it receives a load above 1,000."""

    def received(self, conn, sender, message, now, crc=0):
        if any(entry.load > 1000 for entry in getattr(message, "entries", ())):
            raise MemoryError("no room for so much load")
        super().received(conn, sender, message, now, crc)


def test_an_exception_in_a_nodes_code_is_raised(monkeypatch):
    """It is not mistaken for the outcome of a flip."""
    monkeypatch.setattr(cores, "Core", Touchy)
    stage = introduced(CoreMembers(3))
    arm(stage, BitFlip(LINK, message="state", field="gossip-3.load", bit=12))
    with pytest.raises(MemoryError, match="no room for so much load"):
        stage.exchange("gossip-1", "gossip-2")
