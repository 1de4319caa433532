"""In pytest, a test may name a dangerous outcome after the trial's `with` block."""

import traceback

from straybit import BitFlip
from straybit.targets.reference.system import ClusterSystem


def test_a_dangerous_outcome_is_kept_until_the_test_names_it(cluster):
    """The failure points at the `with` block and waits for the end of the test,
    unless the outcome is named.
    """
    cluster.after_flow = lambda: cluster.believe("gossip-3")
    system = ClusterSystem(cluster)
    system.found_as, system.trials.unnamed = "shop:Shop", {}
    with system.trial(
        BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
    ) as trial:
        pass
    assert "(SPREAD)" in str(system.trials.unnamed[trial])
    *callers, last = traceback.extract_tb(system.trials.unnamed[trial].__traceback__)
    assert callers
    assert (last.filename, last.line.startswith("with system.trial(")) == (__file__, True)
    trial.expect_outcome("SPREAD")
    assert (system.trials.unnamed, trial.record.expected) == ({}, "SPREAD")
