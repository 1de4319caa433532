"""What the driver makes of etcd's replies."""

import math

import pytest
import servers

from straybit.stores.http import StatusError


def test_a_late_error_is_quoted(driven):
    """It is no timeout, even if it has used up the time."""
    driver = driven(("127.0.0.1", servers.free_port()), kind="etcd").probe
    error = driver._translate(StatusError(503, "no leader"), began=-math.inf)
    assert str(error) == "no leader"


@pytest.mark.parametrize(("version", "end"), [("3.5.16", None), ("3.6.0-rc.1", 900)])
def test_the_log_is_a_window_from_version_3_6(driven, version, end):
    """A member trims only what it has applied, and only every hundred entries."""
    driver = driven(("127.0.0.1", servers.free_port()), kind="etcd").probe
    driver.ask = lambda *_: {"version": version, "raftIndex": "2000", "raftAppliedIndex": "1000"}
    assert driver.window_end() == end
