"""A driver has the capabilities that its kinds and its facts promise."""

import inspect
from types import SimpleNamespace

import pytest

from straybit import Retire
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.workload.connections.broker import BrokerConnection, LogReader
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.keys import (
    BatchReader,
    ConditionalWriter,
    Deleter,
    KeyConnection,
)
from straybit.chaos.workload.connections.store import Store
from straybit.stores.capabilities import CandidacyQuery, Flusher, LateSaver, LogDriver
from straybit.stores.catalog import driver_for, known_stores

BY_KIND = {
    Kind.PUT: KeyConnection,
    Kind.SCAN: BatchReader,
    Kind.DELETE: Deleter,
    Kind.IF_MATCH: ConditionalWriter,
    Kind.SEND: BrokerConnection,
    Kind.READ_LOG: LogReader,
}

each_store = pytest.mark.parametrize(
    "store", [store for store in known_stores() if store.kind], ids=lambda store: store.kind
)


@each_store
def test_a_driver_has_what_is_promised(store):
    """A missing capability would otherwise show only during a trial."""
    driver = driver_for(store.kind)
    assert not inspect.isabstract(driver)
    for kind, capability in BY_KIND.items():
        assert issubclass(driver, capability) == (kind in driver.kinds), kind
    assert issubclass(driver, LogDriver) == bool(store.full_copy)
    if any(role.needs_flush for role in store.roles):
        assert issubclass(driver, Flusher)


@each_store
def test_no_method_lacks_its_capability(store):
    """Nobody would call it. In particular, a broker has no `put`."""
    driver = driver_for(store.kind)
    for capability in (*BY_KIND.values(), CandidacyQuery, Flusher, LateSaver, LogDriver):
        if not issubclass(driver, capability):
            assert capability.__abstractmethods__.isdisjoint(dir(driver)), capability


def retire_node_of(kind):
    store = Store("mine", {"a": driver_for(kind).kinds}, connect=None)
    maintenance = SimpleNamespace(departure=lambda *_: None)
    site = SimpleNamespace(single_nodes=str.split, stores=lambda: [store], maintenance=maintenance)
    return Retire("a").bind(site)


def test_a_fault_is_refused_if_the_workload_lacks_its_capability():
    """That happens before the cluster is touched."""
    assert retire_node_of("redis").services == ("a",)
    with pytest.raises(UnsupportedError, match="cannot change the nodes of mine"):
        retire_node_of("nats")
