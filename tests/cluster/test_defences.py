"""Each defence that refuses gossip: when off, its attack does damage;
when on, it is DETECTED and counted once.
"""

import pytest

from straybit import BitFlip, Outcome
from straybit.chaos.trial.trial import Trial
from straybit_nodes.topology import Topology

pytestmark = pytest.mark.proof

FAULTS = 3
LINKS = ("gossip-1:gossip-2", "gossip-2:gossip-3", "gossip-3:gossip-1")
ATTACKS = {
    "gossip-crc": ((), {"field": "version", "bit": 62}),
    "entry-digest": (("gossip-crc",), {"field": "version", "bit": 62, "repair": True}),
    "value-bounds": (("gossip-crc",), {"field": "generation", "bit": 40, "repair": True}),
}
"""Of each defence: what is on beside it, and the flip that it is for."""


def counted(cluster, defence):
    """Return the number of refusals in the nodes' metrics."""
    found = cluster.each(
        lambda control: control.metric("straybit_detections_total", defence=defence)
    )
    return sum(found.values())


@pytest.mark.parametrize("defence", ATTACKS)
def test_off_its_attack_does_damage(backend, defence):
    """Without the defence, nothing is detected,
    and every member accepts a value that the owner never announced.
    """
    beside, flip = ATTACKS[defence]
    with backend.start(Topology.gossip_only(3), defences=beside) as cluster:
        with Trial(cluster.system, BitFlip(LINKS[0], message="state", **flip)) as trial:
            trial.expect_outcome("SPREAD")
        assert trial.record.detected_by == ()


@pytest.mark.parametrize("defence", ATTACKS)
def test_on_it_is_detected_by_name_and_counted_once_a_fault(backend, defence):
    """With the defence, it alone refuses each fault, no wrong value is accepted,
    and the metric counts the faults.
    """
    beside, flip = ATTACKS[defence]
    with backend.start(Topology.gossip_only(3), defences=(*beside, defence)) as cluster:
        for number in range(FAULTS):
            with Trial(cluster.system, BitFlip(LINKS[number], message="state", **flip)) as trial:
                trial.expect_detected(by=defence, within_s=2)
            assert (trial.record.outcome, trial.record.detected_by) == (
                Outcome.DETECTED,
                (defence,),
            )
            assert counted(cluster, defence) == number + 1
