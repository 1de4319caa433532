"""Kill a migration of PostgreSQL or MySQL while the proxy holds one of its requests."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import product

from straybit.backends import clean_up_on_error
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.engine.capture.messages import CapturedMessage, TrafficReader
from straybit.stores.catalog import facts_for
from straybit.targets.compose.maintenance.whole.interruption.kills import Kill, KillPoint
from straybit.targets.compose.maintenance.whole.interruption.migrators import Migrators
from straybit.targets.compose.maintenance.whole.interruption.sql_progress import SqlProgress
from straybit.targets.compose.maintenance.whole.interruption.store_calls import (
    READS,
    RUNNING_KINDS,
    StoreCalls,
)
from straybit.targets.compose.network.traffic import link_ends
from straybit.targets.compose.own_data.witness import StoreTraffic
from straybit.targets.compose.system.host import ComposeHost
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

SQL_WIRES = ("postgres", "mysql")
"""The protocols of the SQL stores whose migrations can be killed. Each is also a store's `kind`."""
HOLD_TIMEOUT_MS = 60_000
"""The longest hold of a request, which is only reached if straybit has failed."""
MAX_HOLDS = 1_500
"""The most requests that the proxy holds back in one attempt of a migration.

Each takes some milliseconds, which must not add up to a failed health check.
"""

_TOXIC = "migration"


class SqlTrigger:
    """Kills a migration of PostgreSQL or MySQL while the proxy holds back a chosen request.

    Methods raise BackendError and ProxyError.
    """

    def __init__(self, host: ComposeHost, migrators: Migrators) -> None:
        self._host = host
        self._server = host.links.server
        self._migrators = migrators
        self._began_unix = host.services.clock.unix_now()
        host.require_attachment().reserve_links(migrators.services)
        kinds = _find_store_kinds(host)
        self._wires: dict[str, str] = {}
        """The protocol of each link to an SQL store."""
        self._links = set()
        for link in self._server.proxies():
            caller, callee = link_ends(link)
            if caller in migrators.services and callee in kinds:
                self._links.add(link)
                host.links.observe(link)
                if kinds[callee] in SQL_WIRES:
                    self._wires[link] = kinds[callee]
        self._reader = TrafficReader(self._wires, brief=True, sample=True)
        self._next_event = max((one.seq + 1 for one in self._server.traffic().passages), default=0)
        self.calls = StoreCalls(self._wires)
        self.changed_at = 0.0
        """When the proxy last let a statement of a migration through."""
        self.has_changed_schema = False
        """Whether the migration's last attempt changed a schema while it could be killed."""

    def read(self) -> list[CapturedMessage]:
        """Fetch new traffic from the proxy, and record a migration's requests to the stores.

        Return the stores' replies.
        """
        events = self._server.traffic(self._next_event).passages
        if events:
            self._next_event = events[-1].seq + 1
        capture = self._reader.read(event for event in events if event.proxy in self._links)
        self.calls.add(capture)
        return [message for message in capture.messages if message.direction is Direction.DOWN]

    def find_other_ways(self) -> Iterator[tuple[str, str]]:
        """Yield each SQL store that a migration may have reached without the proxy, and why."""
        host = self._host
        for store in (store for store in host.driven if store.data.has_tables):
            traffic = StoreTraffic(host.services, host.links, store)
            yield from ((store.name, why) for why in traffic.find_other_ways(self._began_unix))

    @contextmanager
    def armed(self, point: KillPoint, on_kill: Callable[[Kill], None]) -> Iterator[None]:
        """Kill an SQL migration if it gets as far as the given point during a `with` block."""
        progress = SqlProgress(point, self._migrators.is_starting)
        holds_left = MAX_HOLDS if self._wires else 0

        def step() -> None:
            nonlocal holds_left
            with clean_up_on_error(toxics.close):
                receipts = [one for one in self._server.holds() if one.proxy in self._wires]
                for reply in self.read():
                    progress.note_reply(reply)
                for receipt in receipts if holds_left else ():
                    holds_left -= 1
                    if kill := self._pass_or_kill(receipt, progress):
                        on_kill(kill)
                        holds_left = 0
                    if not holds_left:
                        toxics.close()
                        break

        with ExitStack() as toxics:
            for (link, wire), kind in product(self._wires.items(), RUNNING_KINDS):
                aim = {"wire": wire, "message": kind, "every": 1, "unless": READS}
                name = f"{_TOXIC}-{kind}"
                self._server.add_toxic(link, "hold", {**aim, "timeout": HOLD_TIMEOUT_MS}, name=name)
                toxics.callback(self._server.remove_toxic, link, name)
            with LIVE.often(step, 0.0):
                yield
        self.has_changed_schema = progress.has_changed_schema

    def _pass_or_kill(self, receipt: Receipt, progress: SqlProgress) -> Kill | None:
        statements = progress.statements
        kill = progress.admit(self.calls.take_held(receipt))
        if kill is None:
            self._server.release(receipt)
            if progress.statements > statements:
                self.changed_at = LIVE.now()
            return None
        self._migrators.kill([kill.service])
        for link in self._wires:
            if link_ends(link)[0] == kill.service:
                self._server.cut(link)  # otherwise the server would still get the held request
        return kill


def _find_store_kinds(host: ComposeHost) -> dict[str, str]:
    """Map each service that runs a store, or a proxy for one, to the store's kind. Skip caches."""
    services = host.services
    known = {service_of(name): services.known_store(name) for name in services.names}
    kinds = {service: store.kind for service, store in known.items() if store}
    for settings in (store.settings for store in host.driven):
        for service in (*settings.nodes, *settings.proxies):
            kinds[service] = facts_for(settings.kind).kind
            if settings.cache:
                del kinds[service]
    return kinds
