"""When the clients of the workload of transactions take their turns."""

import random
from types import SimpleNamespace

import pytest

from straybit.chaos.workload.connections.room import Room
from straybit.chaos.workload.connections.transactions import ReadOnlyError
from straybit.chaos.workload.protocol import Conditions
from straybit.chaos.workload.transactions.traffic import TransactionClients


@pytest.mark.parametrize(("has_fault", "through_proxy"), [(True, 1), (False, 5)])
def test_a_proxy_that_leads_to_a_replica_is_left_alone_during_a_fault(has_fault, through_proxy):
    """The replica's own client goes on."""
    asked, turns = [], []

    def refuse(node, *_):
        asked.append(node)
        raise ReadOnlyError("read-only")

    series = SimpleNamespace(draw=lambda *_, **__: [], run=refuse)
    store = SimpleNamespace(nodes=("db",), load=None, room=Room())
    pacer = SimpleNamespace(repeat=lambda turn, after_s: turns.append(turn))
    layout = SimpleNamespace(writers=("db",), proxies=("haproxy",))
    clients = TransactionClients(store, None, lambda: series, random.Random(0))
    clients.start(pacer, layout, Conditions(has_fault=lambda: has_fault), may_run=lambda: True)

    for turn in turns * 5:
        turn()

    assert (asked.count("db"), asked.count("haproxy")) == (5, through_proxy)
