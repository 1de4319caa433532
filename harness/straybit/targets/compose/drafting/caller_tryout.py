"""Find a way to tell that each service of the application works with its stores."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial

from straybit.backends.clock import LIVE
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.callers.requests import SETTLE_S
from straybit.targets.compose.callers.traffic import CallerTraffic, why_get_fails
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.description.callers import ANY, KINDS, SUBSCRIBE
from straybit.targets.compose.drafting.neighbours import Neighbours
from straybit.targets.compose.drafting.seen import TriedCaller, TriedStore
from straybit.targets.compose.network.traffic import link_ends
from straybit.targets.compose.session import Say

PERIOD_S = 6.0
"""A kind of request is routine if it succeeds in each of two such periods."""
START_S = 20.0
"""How long a restarted service may take to connect."""
TELLING_CHECKS = 3
"""A check must reach the store this often in a row. Once may be luck, or fill a cache."""
PATHS = ("/health", "/healthz", "/ready", "/")

_Requests = dict[str, set[str]]
"""Kinds, by the first node of each store."""


class _MayWriteError(Exception):
    """A GET has caused something other than reads."""


class CallerTryout:
    """It needs the recording of all links since attaching. Methods raise BackendError."""

    def __init__(
        self, neighbours: Neighbours, stores: Sequence[TriedStore], links: ComposeLinks, say: Say
    ) -> None:
        self._neighbours = neighbours
        self._services = neighbours.services
        self._say = say
        self._ways: Mapping[str, Collection[str]] = {
            store.settings.nodes[0]: (*store.settings.nodes, *store.settings.proxies)
            for store in stores
        }
        self._callees = {service for way in self._ways.values() for service in way}
        fronts = {service for store in stores for service in store.fronts}
        others = (name for name in neighbours.names if name not in fronts)
        self._names = [name for name in others if neighbours.may_call(name, self._callees | fronts)]
        self._traffic = CallerTraffic(self._services, links.server, self._names)
        self._links = links
        self._writers: dict[str, str] = {}
        """The GET after which each service has got no other."""

    def run(self) -> dict[str, TriedCaller]:
        """Try each service, and once more after a restart if attaching may have broken it."""
        if not self._names:
            return {}
        for link, proxy in self._links.server.proxies().items():
            if link_ends(link)[0] in self._names and not proxy.toxics:  # it was still unused
                self._links.observe(link)
                self._links.server.cut(link)
        self._say(f"Watching the requests of {', '.join(self._names)} for {2 * PERIOD_S:g} s.")
        tried = self._try_all(self._names)
        neighbours = self._neighbours
        if broken := [name for name in self._names if self._has_lost_store(name, tried[name])]:
            for name in broken:
                self._services.restart_fragile(name)
            LIVE.wait_until(
                lambda: all(neighbours.is_connected(name, self._callees) for name in broken),
                START_S,
            )
            tried |= self._try_all(broken)
        return tried

    def _has_lost_store(self, name: str, tried: TriedCaller) -> bool:
        neighbours = self._neighbours
        return name not in self._writers and any(
            neighbours.has_called(name, way) and not neighbours.is_connected(name, way)
            for store, way in self._ways.items()
            if store not in tried.requests
        )

    def _try_all(self, names: Sequence[str]) -> dict[str, TriedCaller]:
        periods = []
        for _ in range(2):
            began = LIVE.now()
            LIVE.pause(PERIOD_S)
            periods.append({name: self._working(name, began, LIVE.now()) for name in names})
        return {name: self._try(name, _common([one[name] for one in periods])) for name in names}

    def _working(self, name: str, since: float, until: float) -> _Requests:
        traffic = self._traffic
        log, caller = traffic.read(), traffic.node_of(name)
        return {
            store: log.working_kinds(caller, traffic.nodes_of(way), since=since, until=until)
            for store, way in self._ways.items()
        }

    def _try(self, name: str, routine: _Requests) -> TriedCaller:
        """A library pings by itself, so that only counts as the effect of a check."""
        routine = {store: kinds - {ANY} for store, kinds in routine.items()}
        quiet = [store for store, kinds in routine.items() if kinds <= {SUBSCRIBE}]
        is_busy = len(quiet) < len(routine)
        try:
            for get, check in self._checks_of(name, is_busy=is_busy) if quiet else ():
                caused = self._caused_by(name, check, get)
                if any(caused.get(store) for store in quiet):
                    requests = routine | {store: routine[store] | caused[store] for store in quiet}
                    return TriedCaller(_as_drafted(requests), get)
        except _MayWriteError as error:
            self._writers[name] = str(error)
        reason = "it sends no routine requests, and no `healthcheck` or GET reached a store"
        return TriedCaller(_as_drafted(routine), why_untested=self._writers.get(name, reason))

    def _checks_of(self, name: str, *, is_busy: bool) -> Iterator[tuple[str, Callable[[], str]]]:
        """Among the requests of a busy service, nobody can tell those of a GET."""
        health = ContainerHealth(self._services)
        if health.has_command(name):
            yield "", partial(health.describe_failure, name)
        for port in () if is_busy else self._neighbours.ports_of(name):
            for path in PATHS if self._neighbours.speaks_http(name, port) else ():
                yield f"{port}{path}", partial(why_get_fails, self._services, name, port, path)

    def _caused_by(self, name: str, check: Callable[[], str], get: str) -> _Requests:
        """The first run may meet a connection that attaching has closed, or open a new one."""
        runs: list[_Requests] = []
        for number in range(1 + TELLING_CHECKS):
            began = LIVE.now()
            failure = check()
            ended = LIVE.now()
            LIVE.pause(1.5 * SETTLE_S)
            working = self._working(name, began, ended)
            if get:
                self._require_only_reads(name, get, since=began)
            if number and (failure or not any(ANY in kinds for kinds in working.values())):
                return {}
            runs.append({store: kinds - {SUBSCRIBE} for store, kinds in working.items()})
        return _common(runs[1:])

    def _require_only_reads(self, name: str, get: str, *, since: float) -> None:
        requests = self._traffic.read().requests(self._traffic.node_of(name), since=since)
        if any(one.kind not in ("read", ANY) or one.is_opaque for one in requests):
            raise _MayWriteError(f"a GET of {get} may have changed data, so it is not repeated")


def _common(runs: Sequence[_Requests]) -> _Requests:
    return {store: set.intersection(*(run[store] for run in runs)) for store in runs[0]}


def _as_drafted(requests: _Requests) -> dict[str, tuple[str, ...]]:
    """Leave out the kinds that another one implies."""
    drafted = {}
    for store, kinds in requests.items():
        implied = {ANY} if kinds - {ANY, SUBSCRIBE} else set()
        if "fetch" in kinds:
            implied.add(SUBSCRIBE)
        if kinds:
            drafted[store] = tuple(kind for kind in KINDS if kind in kinds - implied)
    return drafted
