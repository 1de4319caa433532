"""A trial of bit rot on the model reads the damaged copy, whichever node the balancer prefers."""

import pytest

from straybit import BitRot, InvalidTrial, TrialFailed
from straybit.chaos.cluster import with_workload
from straybit_nodes.defences import parse_defences


@pytest.mark.parametrize("node", ["storage-1", "storage-2", "storage-3"])
def test_rot_without_a_defence_is_never_harmless(cluster, node):
    """Only the control is."""
    running = cluster()
    s3 = running.s3("lb-1")
    s3.create_bucket("box")
    s3.put("box", "price", b"19.99")
    with running.trial(BitRot(node, "box", "price", 0, 3, control=True)) as control:
        control.expect_outcome("MASKED")
    with running.trial(BitRot(node, "box", "price", 0, 3)) as trial:
        trial.expect_outcome("SILENT")
    assert str(trial.rot_receipts[0]) == f"/box/price of {node} (0x31 became 0x39 at offset 0)"


def test_read_verify_detects_and_repairs_rot(cluster):
    """The rot is in the workload's data, and the repair can be expected after the block."""
    running = cluster(defences=parse_defences("read-verify"))
    with with_workload(running):
        with running.trial(BitRot("storage-1")) as trial:
            trial.expect_detected(by="read-verify")
        trial.expect_repaired(within_s=30)
    trial.expect_contained()
    trial.expect_outcome("DETECTED")


@pytest.mark.parametrize(
    ("defences", "error"), [("none", TrialFailed), ("read-verify", InvalidTrial)]
)
def test_a_missing_verdict_hides_no_wrong_data(cluster, defences, error):
    """A busy machine may void an expectation, but not a read that was already wrong."""
    running = cluster(defences=parse_defences(defences))
    with with_workload(running), pytest.raises(error), running.trial(BitRot("storage-1")):
        raise InvalidTrial("INVALID: the machine was busy")
