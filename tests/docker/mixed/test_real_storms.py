"""Storms find the known losses of real stores, without being told the fault."""

import pytest

from straybit import Storm, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_a_storm_finds_the_lost_writes_of_sentinel(start):
    """Its test follows the leader."""
    trial = start("examples/sentinel/compose.yaml").trial(Storm())
    with pytest.raises(TrialFailed, match=r"acknowledged writes (is|are) missing"), trial:
        pass
    assert "cluster.leader()" in trial.record.failing_test
