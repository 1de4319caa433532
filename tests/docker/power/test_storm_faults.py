"""Storms on containers, also with the faults that must be named."""

import pytest

from straybit import BitRot, EmptyDisk, FullDisk, Kill, PowerLoss, Step, Storm, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

NODE = {
    "image": "python:3.12-slim",
    "command": "sleep infinity",
    "init": True,
    "volumes": ["/data"],
}


def test_nodes_that_are_killed_together_keep_their_addresses(start, compose_file):
    """Otherwise a balancer or a peer would talk to the wrong one, and be blamed for it."""
    cluster = start(compose_file(dict.fromkeys("ab", NODE), healthy={"nodes": "true"}), budget_s=30)
    before = [cluster.exec(node, "hostname -i") for node in "ab"]
    for order in ("ab", "ba"):
        trial = cluster.trial(*(Step(Kill(node), for_s=0) for node in order))
        trial.play()
        assert len({period.ended for period in trial.history.faults}) == 1
        assert [cluster.exec(node, "hostname -i") for node in "ab"] == before


@pytest.mark.parametrize("fault", [PowerLoss, EmptyDisk, FullDisk, BitRot])
def test_a_named_fault_of_a_disk_comes_first(start, compose_file, fault):
    """This store has one copy, no checksum and no sync, and ignores errors."""
    write = "echo $$ID >/data/$$ID; true"
    file = compose_file({"a": NODE}, write={"a": write}, read={"a": "cat /data/*; true"})
    storm = Storm(rounds=1, also=[fault], hold_s=[3])
    with (
        pytest.raises(TrialFailed, match=rf"(?s)Round 2 .* Step\({fault.__name__}\("),
        start(file).trial(storm),
    ):
        pass
