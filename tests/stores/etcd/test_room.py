"""The workload stays well below the limits of a real etcd, which tells its own usage."""

import brokers
import pytest

from straybit.backends.clock import LIVE

from .._driven.steps import fill


@pytest.mark.fetched
def test_etcd_raises_no_alarm(driven):
    """After that, it would refuse the user's writes, even without our keys."""
    store = driven(brokers.etcd("--quota-backend-bytes=3000000"), kind="etcd")
    assert LIVE.wait_until(lambda: not store.room.review(), 30)

    assert fill(store, store.connect().add_many) > 1500
    assert "alarms" not in store.probe.ask("/v3/maintenance/alarm", {"action": "GET"})
    assert int(store.probe.ask("/v3/maintenance/status", {})["dbSize"]) < 2_200_000
    assert "--quota-backend-bytes on a" in store.refusals[-1]
