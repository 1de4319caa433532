"""Find the balancers and poolers in front of a store, and their ports for writes.

A port gets the password only once it has answered in the store's protocol,
and a write only once it has shown a key of this run.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from straybit.backends.clock import LIVE
from straybit.chaos.workload.connections.broker import BrokerConnection
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.keys import BatchReader, KeyConnection
from straybit.chaos.workload.recorder import describe_error
from straybit.chaos.workload.values import make_key, value_of
from straybit.stores.catalog import driver_for
from straybit.stores.driver import Driver, has_answered
from straybit.stores.node import StoreNode
from straybit.stores.settings import SECRETS
from straybit.targets.compose.drafting.neighbours import Neighbours
from straybit.targets.compose.drafting.seen import TriedStore
from straybit.targets.compose.store_drivers.driven_store import PROBE_TIMEOUT_S, DrivenStore

SETTLE_TIMEOUT_S = 20.0
"""How long a balancer may take to find the leader of a new cluster."""

_PROGRAMS = re.compile(
    r"(^|/)(haproxy|pgbouncer|pgpool|pgcat|odyssey|proxysql|maxscale|mysqlrouter"
    r"|envoy|nginx|traefik)\b"
)
"""Matches the programs of known balancers and poolers.

These are tried even if they have not called the store: a pooler waits for its first client.
"""


@dataclass(frozen=True)
class _Port:
    """A service's port that speaks a store's protocol, and so may be a proxy in front of the store.

    `error` says why a test write through it has failed, if one has.
    """

    service: str
    number: int
    successes: int = 0
    error: str = ""


class ProxyTryout:
    """Finds the balancers and poolers in front of a store, by writing through their ports.

    It writes to the same place as the store's own driver, which later removes that data.
    """

    def __init__(self, driven: DrivenStore, neighbours: Neighbours) -> None:
        self._driven = driven
        self._neighbours = neighbours
        self._driver = driver_for(driven.settings.kind)
        self._keys = (make_key(0, number) for number in itertools.count())
        self._known_keys: list[str] = []
        self._fluent: set[tuple[str, int]] = set()
        """The ports known to speak the store's protocol, which are not probed again.

        MaxScale blocks a host after ten wrong passwords.
        """

    def add_to(self, tried: TriedStore) -> TriedStore:
        """Return a store's drafted settings with the balancers and poolers in front of it.

        The result also has a sentence for each of them that cannot be tested.
        """
        if not (self._driver.takes_proxies and (candidates := list(self._candidates()))):
            return tried
        for node in self._driven.nodes:
            with suppress(OSError):
                self._known_keys.append(self._write(node))
        ports: list[_Port] = []

        def has_settled() -> bool:
            ports[:] = filter(None, itertools.starmap(self._try_port, candidates))
            expected = {port.service for port in ports}
            expected.update(name for name, _ in candidates if self._checks_nodes(name))
            return expected <= {port.service for port in ports if not port.error}

        LIVE.wait_until(has_settled, SETTLE_TIMEOUT_S, every_s=1.0)
        chosen = {port.service: port.number for port in reversed(self._for_writes(ports))}
        unused = {port.service: port for port in ports if port.service not in chosen}
        return replace(
            tried,
            settings=msgspec.structs.replace(tried.settings, proxies=chosen),
            unused_proxies=[
                f"No test through {port.service}: its port {port.number} may be meant for reads, "
                f"or for another login ({port.error})."
                for port in unused.values()
            ],
            fronts=sorted({port.service for port in ports}),
        )

    def _for_writes(self, ports: list[_Port]) -> list[_Port]:
        """Return the ports of a store's balancers and poolers through which tests should write.

        A port that only sometimes accepts a write is taken to be for reads. It is only used if no
        port always does, and no other service calls the store directly.
        """
        neighbours = self._neighbours
        reliable = [port for port in ports if not port.error]
        others = set(neighbours.names) - {port.service for port in ports}
        nodes = self._driven.settings.nodes
        if reliable or any(neighbours.has_called(name, nodes) for name in others):
            return reliable
        return [port for port in ports if port.successes]

    def _is_known_proxy(self, service: str) -> bool:
        lines = self._neighbours.services.processes.get(service, ())
        return any(_PROGRAMS.search(line.partition(" ")[0]) for line in lines)

    def _checks_nodes(self, service: str) -> bool:
        has_called = self._neighbours.has_called(service, self._driven.settings.nodes)
        return has_called and self._is_known_proxy(service)

    def _candidates(self) -> Iterator[tuple[str, int]]:
        neighbours, nodes = self._neighbours, self._driven.settings.nodes
        is_http = self._driver.speaks_http
        for service in neighbours.names:
            is_known, may_call = self._is_known_proxy(service), neighbours.may_call(service, nodes)
            for port in neighbours.ports_of(service) if is_known or may_call else ():
                if is_http and not (is_known and may_call):
                    continue  # the requests would reach the application
                if is_http or not neighbours.speaks_http(service, port):
                    yield service, port

    def _connect(self, node: StoreNode[Any]) -> closing[Driver[Any, Any]]:
        return closing(self._driver(node, PROBE_TIMEOUT_S))

    def _try_port(self, service: str, number: int) -> _Port | None:
        node = self._driven.node_behind(service, number)
        if (service, number) not in self._fluent and not self._speaks_protocol(node):
            return None
        self._fluent.add((service, number))
        try:
            with self._connect(node) as driver:
                if isinstance(driver, BatchReader) and not driver.read(self._known_keys):
                    return None  # it leads to another store
        except OSError as error:
            return _Port(service, number, error=describe_error(error))
        port = _Port(service, number)
        for _ in range(3 * len(self._driven.nodes)):
            try:
                self._write(node)
                port = replace(port, successes=port.successes + 1)
            except OSError as error:
                port = replace(port, error=describe_error(error))
        return port

    def _speaks_protocol(self, node: StoreNode[Any]) -> bool:
        texts = node.settings.texts()
        changes = {name: "straybit-probe" for name in SECRETS if texts.get(name)}
        if "user" in texts:
            changes["user"] = texts["user"].partition(":")[0]  # etcd takes NAME:PASSWORD
        settings = msgspec.structs.replace(node.settings, **changes)
        try:
            with self._connect(replace(node, settings=settings)) as driver:
                driver.require_login()
        except OSError as error:
            return isinstance(error, RefusedError) and has_answered(error)
        return True

    def _write(self, node: StoreNode[Any]) -> str:
        key = next(self._keys)
        with self._connect(node) as driver:
            if isinstance(driver, BrokerConnection):
                driver.send(node.run.topics.names[-1], [value_of(key)])
            else:
                KeyConnection.of(driver).add(key, value_of(key))
        return key
