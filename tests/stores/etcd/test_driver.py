"""What the driver makes of an error of etcd."""

import math

import servers

from straybit.stores.http import StatusError


def test_a_late_error_is_quoted(driven):
    """It is no timeout, even if it has used up the time."""
    driver = driven(("127.0.0.1", servers.free_port()), kind="etcd").probe
    error = driver._translate(StatusError(503, "no leader"), began=-math.inf)
    assert str(error) == "no leader"
