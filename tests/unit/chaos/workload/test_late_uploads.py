"""Uploads that a server may still store after their probe has given up."""

import time

import pytest

from straybit.chaos.history.operations import Operation, Put, Status
from straybit.chaos.workload.endpoints import LATE_UPLOAD_S, PROBE_TIMEOUT_S, S3Endpoints


@pytest.mark.parametrize(
    ("status", "took_s", "ago_s", "expected_s"),
    [
        pytest.param(Status.UNKNOWN, PROBE_TIMEOUT_S + 0.1, 5, LATE_UPLOAD_S - 5, id="timed out"),
        pytest.param(Status.UNKNOWN, PROBE_TIMEOUT_S + 0.1, 60, 0, id="long ago"),
        pytest.param(Status.UNKNOWN, 0.1, 0, 0, id="answered with an error"),
        pytest.param(Status.OK, PROBE_TIMEOUT_S + 0.1, 0, 0, id="acknowledged"),
    ],
)
def test_only_a_recent_timeout_delays_the_removal_of_the_bucket(status, took_s, ago_s, expected_s):
    """A suite whose probes were all answered ends at once."""
    endpoints = S3Endpoints()
    ended = time.monotonic() - ago_s
    probe = Operation(
        node="lb",
        request=Put("key", "digest"),
        began=ended - took_s,
        ended=ended,
        status=status,
        invoked=1,
    )
    endpoints.probe_log.add(probe)
    assert endpoints.late_uploads_for_s() == pytest.approx(expected_s, abs=2)
