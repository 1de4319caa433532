"""etcd promises linearizability, unless a read asks for less."""

import pytest

from straybit import Isolate, TrialFailed
from straybit.chaos.history.operations import DataModel

from .gateways import etcd, gateways, leader_first  # noqa: F401 - two are fixtures

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_only_serializable_reads_are_not_linearizable(etcd, gateways):  # noqa: F811 - fixtures
    """They do no harm."""
    with etcd.trial(Isolate(leader_first(gateways)[0]), workload="mixed") as trial:
        trial.expect_available(within_s=30)
        trial.watch(3)
    trial.expect_linearizable()
    assert not trial.history.layouts_of(DataModel.MIXED)[0].left_out

    for gateway in gateways.values():
        gateway.is_serializable = True
    with etcd.trial(Isolate(leader_first(gateways)[1]), workload="mixed") as trial:
        trial.watch(3)
    with pytest.raises(TrialFailed, match=r"GET through . .* was acknowledged"):
        trial.expect_linearizable()
