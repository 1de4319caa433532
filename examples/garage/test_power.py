"""Garage does not sync by default. With FSYNC=true in the environment, it does."""

import os
import re

import pytest

from straybit import PowerLoss, TrialFailed

LOSS = re.compile(r"acknowledged writes (is|are) (missing|unreadable)")


@pytest.mark.xfail(
    os.environ.get("FSYNC") != "true", reason="no fsync", raises=TrialFailed, strict=True
)
def test_a_power_failure_loses_nothing(cluster):
    try:
        with cluster.trial(PowerLoss("storage")) as trial:
            trial.watch(3)  # the power fails at the end of the block
        trial.expect_recovered(within_s=30)
    except TrialFailed as failure:
        if not LOSS.search(str(failure)):
            pytest.fail(f"only a loss of objects is expected: {failure}")
        raise
