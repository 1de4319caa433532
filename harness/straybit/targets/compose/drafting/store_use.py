"""Find out which requests the services of the application keep sending to their stores."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from itertools import product

from straybit.backends.clock import LIVE
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.callers.proof import RequestProof
from straybit.targets.compose.callers.requests import SETTLE_S
from straybit.targets.compose.callers.traffic import CallerTraffic
from straybit.targets.compose.callers.watch import PERIOD_S
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.description.callers import ANY, KINDS, SUBSCRIBE, Page
from straybit.targets.compose.drafting.neighbours import Neighbours
from straybit.targets.compose.drafting.page_search import POLL_S, TELLING_CHECKS, Period
from straybit.targets.compose.drafting.seen import TriedStore
from straybit.targets.compose.network.traffic import link_ends


class MayWriteError(Exception):
    """Raised when an HTTP GET has made a service send its store something other than reads."""


class StoreUse:
    """Finds out which kinds of request each service reliably sends to its stores.

    Drafted tests can then require those after a fault. A store goes by the name of its first node.
    Methods raise BackendError and ProxyError.
    """

    def __init__(
        self,
        neighbours: Neighbours,
        names: Sequence[str],
        stores: Sequence[TriedStore],
        links: ComposeLinks,
    ) -> None:
        self._neighbours = neighbours
        self._names = names
        self._links = links
        self._ways: Mapping[str, Collection[str]] = {
            store.settings.nodes[0]: (*store.settings.nodes, *store.settings.proxies)
            for store in stores
        }
        self._traffic = CallerTraffic(neighbours.services, links.server, names)
        self._proofs = {name: RequestProof() for name in names}
        self._kinds: dict[tuple[str, str], set[str]] = defaultdict(set)
        self._busy: set[str] = set()

    def record(self) -> None:
        """Start recording the traffic on each link from a caller, unless it is recorded already."""
        for link, proxy in self._links.server.proxies().items():
            if link_ends(link)[0] in self._names and not proxy.toxics:
                self._links.observe(link)
                self._links.server.cut(link)

    def _stores_of(self, name: str) -> list[str]:
        return [store for store, way in self._ways.items() if self._neighbours.may_call(name, way)]

    def behind(self, name: str) -> list[str]:
        """Return a given caller, and all other callers to which it may forward a request."""
        reached = [name]
        for one in reached:
            callees = self._neighbours.callees_of(one)
            reached += [other for other in self._names if other in callees and other not in reached]
        return reached

    def _common(
        self, name: str, store: str, periods: Sequence[Period], *, is_own: bool
    ) -> set[str]:
        """Return the kinds of request, such as reads, that a service keeps sending to a store.

        A kind only counts if it succeeded in each of the given spans of time, `periods`.
        """
        traffic = self._traffic
        log, caller = traffic.read(), traffic.node_of(name)
        proof = self._proofs[name] if is_own else RequestProof()
        counts = proof.select(log, caller, started=-math.inf)
        working = partial(
            log.working_kinds, caller, traffic.nodes_of(self._ways[store]), counts=counts
        )
        return set.intersection(*(working(since=since, until=until) for since, until in periods))

    # -- what the services send by themselves ------------------------------------------------------

    def watch(self, say: Callable[[str], None], *, silent: Collection[str]) -> None:
        """Find the kinds of request that services send to their stores without being probed.

        This watches the traffic for two equal spans of time, and keeps the kinds that succeed in
        both. The second span ends early once it has had all kinds of the first, and no service may
        still be connecting. A client library pings by itself, so a ping only counts if a probe has
        caused it.
        """
        self._kinds.clear()
        names = list(filter(self._stores_of, self._names))
        self._trace_healthchecks(names)
        if not (watched := [name for name in names if name not in silent]):
            return
        say(f"Watching the requests of {', '.join(watched)} for up to {2 * PERIOD_S:g} s.")
        began = LIVE.now()
        first, second = (began, began + PERIOD_S), (began + PERIOD_S, began + 2 * PERIOD_S)
        LIVE.pause(PERIOD_S + 1.5 * SETTLE_S)

        def has_seen_all() -> bool:
            routine = self._routine_in([first, second])
            self._kinds.update(routine)
            return routine == self._routine_in([first]) and not any(map(self._may_be_late, watched))

        LIVE.wait_until(has_seen_all, PERIOD_S, every_s=POLL_S)
        self._busy = {name for (name, _), kinds in self._kinds.items() if kinds - {SUBSCRIBE}}

    def _trace_healthchecks(self, names: Iterable[str]) -> None:
        health = ContainerHealth(self._neighbours.services)
        for name in filter(health.has_healthcheck, names):
            trace = self._traffic.trace(name, partial(health.failure_of, name))
            self._proofs[name].of_healthcheck = trace

    def _routine_in(self, periods: Sequence[Period]) -> dict[tuple[str, str], set[str]]:
        return {
            (name, store): self._common(name, store, periods, is_own=True) - {ANY}
            for name, store in product(self._names, self._ways)
        }

    def _may_be_late(self, name: str) -> bool:
        """Return whether `init` should wait longer for a service's first requests to its store.

        It should if the service may still be starting or reconnecting.
        """
        is_idle_worker = self.unchecked_stores(name) and not self._neighbours.ports_of(name)
        return bool(is_idle_worker) or self.has_lost_store(name)

    # -- what a check causes -----------------------------------------------------------------------

    def try_health(self, name: str, health: ContainerHealth) -> None:
        """Run a service's health check, and record the kinds of store request that it causes."""
        if not self.has_unreached_store(name):
            return
        health.failure_of(name)  # it may meet a connection that attaching has closed
        periods = []
        for _ in range(TELLING_CHECKS):
            began = LIVE.now()
            if health.failure_of(name):
                return
            periods.append((began, LIVE.now()))
        self.add_causes(name, periods, is_own=True)

    def add_causes(self, name: str, periods: Sequence[Period], *, is_own: bool = False) -> bool:
        """Record the kinds of request, such as reads, that a probe made a service send to stores.

        A kind only counts if it was seen on each run of the probe; `periods` are the times of those
        runs. Return whether any kind was new.
        """
        if not self._ways:
            return False
        LIVE.pause(max(0.0, periods[-1][1] + 1.5 * SETTLE_S - LIVE.now()))
        is_new = False
        for other in self.behind(name):
            for store in filter(partial(self._is_unreached, other), self._ways):
                kinds = self._kinds[other, store]
                caused = self._common(other, store, periods, is_own=is_own) - {SUBSCRIBE} - kinds
                kinds |= caused
                is_new |= bool(caused)
        return is_new

    def _is_unreached(self, name: str, store: str) -> bool:
        return self._kinds[name, store] <= {SUBSCRIBE, ANY}

    def has_unreached_store(self, name: str) -> bool:
        """Return whether a service, or one that it calls, uses a store that no probe reaches."""
        pairs = ((other, store) for other in self.behind(name) for store in self._stores_of(other))
        return any(self._is_unreached(*pair) for pair in pairs)

    def can_see_writes(self, name: str) -> bool:
        """Return whether `init` could notice that a GET makes a service write to its store.

        Only then are the service's web pages tried on the user's own containers. If it sends
        requests all the time, those that a GET has caused cannot be told from the others.
        """
        return self.has_unreached_store(name) and self._busy.isdisjoint(self.behind(name))

    def require_reads(self, name: str, page: Page, since: float) -> None:
        """Raise MayWriteError if an HTTP GET has just made a service do more than read a store."""
        LIVE.pause(1.5 * SETTLE_S)
        log = self._traffic.read()
        callers = map(self._traffic.node_of, self.behind(name))
        requests = (one for caller in callers for one in log.requests(caller, since=since))
        if any(one.kind not in ("read", ANY) or one.is_opaque for one in requests):
            raise MayWriteError(f"a GET of {page} may have changed data, so it is not repeated")

    # -- the result --------------------------------------------------------------------------------

    def is_connected(self, name: str) -> bool:
        """Return whether a service has a connection to any store."""
        return any(self._neighbours.is_connected(name, way) for way in self._ways.values())

    def has_lost_store(self, name: str) -> bool:
        """Return whether a service once had a connection to a store, and now has none."""
        neighbours = self._neighbours
        return any(
            neighbours.has_called(name, way) and not neighbours.is_connected(name, way)
            for store, way in self._ways.items()
            if not self._kinds[name, store]
        )

    def requests_of(self, name: str) -> dict[str, tuple[str, ...]]:
        """Return the kinds of request, such as reads, that a service sends to each of its stores.

        A kind that another one implies is left out.
        """
        requests = {}
        for store in self._ways:
            kinds = self._kinds[name, store]
            implied = {ANY} if kinds - {ANY, SUBSCRIBE} else set()
            if "fetch" in kinds:
                implied.add(SUBSCRIBE)
            if kinds:
                requests[store] = tuple(kind for kind in KINDS if kind in kinds - implied)
        return requests

    def unchecked_stores(self, name: str) -> tuple[str, ...]:
        """Return the stores that a service seems to use, but was never seen sending requests to."""
        return tuple(store for store in self._stores_of(name) if not self._kinds[name, store])
