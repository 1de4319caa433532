"""The evidence of a trial includes every effect of its flip, and nothing else."""

import pytest

from straybit import BitFlip, InvalidTrial, Outcome, Pause, Toxic, TrialFailed
from straybit.targets.reference.control import NodeSilentError
from straybit.targets.reference.probe import probe_steady
from straybit_faults.flip import Flip
from straybit_nodes.defences import GROUPS
from straybit_nodes.topology import Topology

SIX = Topology.gossip_only(6)
VERSION = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
ADDRESS = BitFlip("gossip-1:gossip-2", message="state", field="address", bit=3)
DEFENDED = frozenset(GROUPS["2008"])


def leave(cluster):
    cluster.control("gossip-3").leave()


def leave_and_return(cluster):
    leave(cluster)
    cluster.control("gossip-3").resume()


def leave_for_good(how):
    """Make a node leave and stop before it is queried,
    so that only other nodes know its last state.
    """

    def life(cluster):
        leave(cluster)
        getattr(cluster, how)("gossip-3")

    return life


LIFE = {
    "killed": lambda cluster: cluster.kill("gossip-3"),
    "paused": lambda cluster: cluster.pause("gossip-3"),
    "restarted": lambda cluster: cluster.restart("gossip-3"),
    "terminated": lambda cluster: cluster.terminate("gossip-3"),
    "another status": lambda cluster: cluster.control("gossip-3").originate(2),
    "left": leave,
    "left and returned": leave_and_return,
    "left and killed": leave_for_good("kill"),
    "left and terminated": leave_for_good("terminate"),
}


@pytest.mark.parametrize("defences", [DEFENDED, frozenset()], ids=["defended", "control"])
@pytest.mark.parametrize("what", LIFE)
def test_what_happens_to_a_bystander_is_not_the_flips_doing(cluster, what, defences):
    """A node that dies, freezes,
    leaves or returns beside a harmless flip changes nothing about its verdict.
    """
    here = cluster(SIX, defences=defences)
    flip = (
        VERSION
        if defences
        else BitFlip(str(VERSION.link), message="state", field="version", bit=62, control=True)
    )
    with here.trial(flip) as trial:
        trial.settle()
        here.clock.pause(0.4)
        LIFE[what](here)
        here.clock.pause(1.5)
    assert here.in_service("gossip-3") is (not what.endswith(("killed", "paused", "terminated")))
    trial.expect_outcome(Outcome.DETECTED if defences else Outcome.MASKED)
    trial.expect_contained()


@pytest.mark.parametrize("what", ["killed", "paused", "left"])
def test_a_service_that_is_away_is_not_recovered_and_named(cluster, what):
    """A cluster is not steady while one of its services cannot be inspected."""
    here = cluster(SIX, defences=DEFENDED)
    with here.trial(VERSION) as trial:
        trial.settle()
        LIFE[what](here)
    with pytest.raises(TrialFailed, match="did not recover .*gossip-3 is (not in service|stopped)"):
        trial.expect_recovered(within_s=5)
    assert any("gossip-3" in line for line in probe_steady(here))


def test_a_cluster_that_believes_a_poisoned_version_has_not_recovered(cluster):
    """Versions count as much as addresses:
    a cluster whose views hold a far too high version is not steady.
    """
    here = cluster(SIX)
    with here.trial(VERSION) as trial:
        trial.expect_outcome("SPREAD")
    assert {view.entries["gossip-1"].version > 1 << 62 for view in here.views().values()} == {True}
    with pytest.raises(TrialFailed, match=r"did not recover .*gossip-1\.version"):
        trial.expect_recovered(within_s=5)


def test_a_version_that_is_one_too_high_is_wrong(cluster):
    """An owner that answers reports its exact count.

    The count is uncertain only for a silent one.
    """
    here = cluster(SIX)
    for member in SIX.members():
        here.control(member.name).ticks(False)
    owner = here.control("gossip-1")
    owner.heartbeat()
    while owner.view().originated.heartbeats % 2:
        owner.heartbeat()
    with here.trial(
        BitFlip("gossip-1:gossip-2", message="state", field="gossip-1.version", bit=0)
    ) as trial:
        trial.expect_outcome(Outcome.SILENT, Outcome.SPREAD)
    assert f"gossip-1.version = {owner.view().originated.heartbeats + 1}" in trial.record.why


def test_what_a_frozen_server_holds_still_counts(cluster):
    """Damage still counts while the server that holds it is paused,
    because it would spread on resuming.
    """
    here = cluster(SIX)
    for member in SIX.members():
        here.control(member.name).ticks(False)
    with here.trial(ADDRESS) as trial:
        assert trial.wait_delivered(5)
        assert trial.wait_felt(2)
        here.pause("gossip-2")
        trial.expect_outcome("SILENT")
    with pytest.raises(
        TrialFailed, match="cannot tell whether the damage spread: gossip-2 is not in service"
    ):
        trial.expect_contained()
    with pytest.raises(TrialFailed, match="did not recover"):
        trial.expect_recovered(within_s=5)


def test_what_a_server_held_while_frozen_is_forgotten_when_it_goes_on(cluster, monkeypatch):
    """A server that dropped the damage and then fell silent is not blamed
    for what it held before.
    """

    def silent():
        raise NodeSilentError("no answer from gossip-2")

    here = cluster(SIX)
    for member in SIX.members():
        here.control(member.name).ticks(False)
    with here.trial(ADDRESS) as trial:
        assert trial.wait_delivered(5)
        assert trial.wait_felt(2)
        trial.expect_outcome("SILENT")
    here.pause("gossip-2")
    assert {wrong.holder for wrong in here.wrong()} == {"gossip-2"}
    here.unpause("gossip-2")
    here.control("gossip-2").stop()
    here.control("gossip-2").clear()
    monkeypatch.setattr(here.control("gossip-2"), "view", silent)
    assert here.wrong() == ()


def test_a_flip_by_offset_that_was_refused_is_detected(cluster):
    """The receipt names no message, but the refusal is still attributed to the flip."""
    here = cluster(SIX, defences=DEFENDED)
    with here.trial(Flip.parse("1/gossip-1:gossip-2/up/at/0/60/6")) as trial:
        trial.expect_detected(by="gossip-crc", within_s=2)
    trial.expect_outcome(Outcome.DETECTED)


def test_flips_that_undo_each_other_prove_nothing(cluster):
    """Flipping one bit under two names cancels out;
    giving the same flip twice is refused at once.
    """
    here = cluster(SIX)
    owned = BitFlip("gossip-1:gossip-2", message="state", field="gossip-1.version", bit=62)
    with (
        pytest.raises(InvalidTrial, match="the flips cancel each other"),
        here.trial(VERSION, owned),
    ):
        pass
    with pytest.raises(ValueError, match="the second would undo the first"):
        here.trial(VERSION, VERSION)


@pytest.mark.parametrize("field", ["checksum", "guard"])
def test_a_repaired_checksum_is_no_flip(cluster, field):
    """`repair` recomputes what was flipped, so the flip is refused before anything is armed."""
    here = cluster(SIX, defences=DEFENDED)
    with pytest.raises(ValueError, match=f"repair recomputes {field}"):
        here.trial(BitFlip("gossip-1:gossip-2", message="state", field=field, bit=3, repair=True))


DAMAGED = BitFlip("lb-1:storage-1", message="request", field="body", bit=9)


@pytest.mark.slow
def test_a_damaged_object_reaches_whoever_reads_it(cluster):
    """Undefended, it is stored, served to every client, and still there when the fault is gone."""
    with cluster().trial(DAMAGED) as trial:
        trial.expect_outcome("SILENT")
    record = trial.record
    assert (record.outcome, record.local, record.sticky) == (Outcome.SILENT, "stored", True)
    assert (record.reached, record.blast_radius) == (("client:lb-1",), 1)
    with pytest.raises(TrialFailed, match="the damage spread to client:lb-1"):
        trial.expect_contained()
    with pytest.raises(TrialFailed, match=r"did not recover \(GET /straybit-trial/.* other bytes"):
        trial.expect_recovered(within_s=5)


@pytest.mark.slow
def test_trials_on_one_cluster_do_not_disturb_each_other(cluster):
    """Each trial writes its own keys,
    so a damaged write is refused by its coordinator regardless of earlier trials.
    """
    here = cluster(defences=DEFENDED)
    for number in (3, 2, 1, 1):
        with here.trial(
            BitFlip(f"lb-1:storage-{number}", message="request", field="body", bit=9)
        ) as trial:
            trial.expect_detected(by="content-checksum", within_s=5)
        trial.expect_outcome(Outcome.DETECTED)
        assert trial.record.unread == ()


LEFTOVERS = {
    "its timers were switched": lambda cluster: cluster.control("gossip-3").ticks(False),
    "announces status 2": lambda cluster: cluster.control("gossip-3").originate(2),
    "is not in service": lambda cluster: cluster.pause("gossip-3"),
    "keeps the bucket mine": lambda cluster: cluster.s3("lb-1").create_bucket("mine"),
}


@pytest.mark.parametrize("left", LEFTOVERS)
def test_what_a_test_leaves_behind_is_a_doubt(cluster, left):
    """A cluster is clean only if it has none of the things that a test can leave behind."""
    here = cluster()
    assert here.prove_clean()
    LEFTOVERS[left](here)
    here.clock.pause(2)
    assert not here.prove_clean()
    assert any(left in line for line in (*here.doubts(), *here.traces()))


def test_a_store_that_does_not_list_its_objects_is_a_doubt(cluster):
    """An earlier test may have left anything there."""
    here = cluster()

    def fail():
        raise NodeSilentError("storage-2 does not answer")

    here.control("storage-2").objects = fail
    assert not here.prove_clean()
    assert [*here.traces()] == ["storage-2 does not answer"]


def test_a_log_that_was_cut_makes_a_trial_invalid(cluster):
    """The lost part may have contained the line that reports the detection."""
    here = cluster(SIX, defences=DEFENDED)
    log = here.logs / "gossip-2.ndjson"
    with pytest.raises(InvalidTrial, match="gossip-2: 1 log lines"), here.trial(VERSION):
        log.write_text("")


def test_other_faults_last_as_long_as_their_block(cluster):
    """A server that freezes and a slow link beside a flip are no reason to blame the flip,
    and are gone afterwards.
    """
    here = cluster(Topology.gossip_only(4), defences=GROUPS["2008"])
    with here.trial(VERSION) as trial:
        trial.expect_outcome("DETECTED")
        with (
            here.fault(Pause("gossip-3")) as paused,
            here.toxic("latency", "gossip-4:gossip-1", latency=5) as shown,
        ):
            trial.wait_delivered(2)
            assert not here.in_service("gossip-3")
    assert (paused.before, paused.after) == ("running", "paused")
    assert [(link, kind) for link, kind, *_ in shown] == [("gossip-4:gossip-1", "latency")]
    assert here.prove_clean()


def test_a_lost_message_is_a_fault_like_any_other(cluster):
    """Nobody can acknowledge it, so the fault has arrived when the proxy drops the message."""
    with cluster(SIX).trial(
        Toxic("loss", "gossip-1:gossip-2", wire="gossip", message="state", ordinal=0)
    ) as trial:
        pass
    (receipt,) = trial.record.receipts
    assert (trial.record.outcome, receipt.dropped, trial.record.unread) == (
        Outcome.MASKED,
        True,
        (),
    )


def test_a_toxic_that_changes_no_message_is_a_fault_like_any_other(cluster):
    """Its receipt shows when the first bytes reached it.

    A link without any traffic proves nothing.
    """
    here = cluster(SIX)
    with here.trial(Toxic("latency", "gossip-1:gossip-2", latency=30)) as trial:
        pass
    (receipt,) = trial.record.receipts
    assert (trial.record.outcome, receipt.flip) == (
        Outcome.MASKED,
        "3/gossip-1:gossip-2/up/toxic/latency/latency=30",
    )
    assert trial.record.unread == ()
    silent = here.trial(Toxic("latency", "gossip-1:gossip-2", latency=30), title="nobody speaks")
    silent.begin()
    here.kill("gossip-1")
    silent.settle()
    silent.revert()
    assert silent.finish().outcome is Outcome.INVALID
