"""Find settings with which the driver of a known store works, before they go into a description."""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial

import msgspec

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.errors import TargetError
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.catalog import rehearsal_for
from straybit.stores.driver import FollowerError, LoginError, UnsupportedServerError
from straybit.stores.facts import KnownStore
from straybit.stores.logins import existing_places, find_logins, search_configs
from straybit.stores.references import LoginSource, resolve
from straybit.stores.roles import RoleMatch, has_process
from straybit.stores.settings import StoreSettings
from straybit.targets.compose.containers.configs import find_configs
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.stores import parse_store
from straybit.targets.compose.drafting.backup_tryout import suggest_backup
from straybit.targets.compose.drafting.listeners import ports_to_try
from straybit.targets.compose.drafting.neighbours import Neighbours
from straybit.targets.compose.drafting.proxy_tryout import ProxyTryout
from straybit.targets.compose.drafting.recognition import RETRY_INTERVAL_S, START_TIMEOUT_S
from straybit.targets.compose.drafting.seen import TriedStore
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.session import Say
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.store_drivers.driven_survey import describe_gaps
from straybit.targets.compose.store_drivers.regressions import describe_regression

_Named = tuple[str, StoreSettings]
_Result = tuple[TriedStore, DrivenStore | None]

_HOSTS = ("", "localhost")
_LAST_PORT = re.compile(r"(?:^|:)(\d+)(?:[,/]|$)")


class DriverTryout:
    """Finds working driver settings for the stores of an application, by trying them.

    Closing it removes all data that the drivers have written.
    """

    def __init__(
        self,
        services: ComposeServices,
        matches: Mapping[str, RoleMatch],
        say: Say,
        *,
        may_keep_data: Callable[[], bool],
    ) -> None:
        self._may_keep_data = may_keep_data
        self._services = services
        self._matches = matches
        self._say = say
        self._tried: dict[tuple[str, ...], _Result] = {}
        self._cleanup = ExitStack()
        self.shown: dict[str, bytes] = {}
        """For each container, a newly written id that a read from it has returned."""

    def try_data(self, names: Collection[str], own: _Named | None = None) -> None:
        """Log in to a store with its driver, and write until each node shows some of the data.

        Without the user's `own` settings, it tries those that are usual for that kind of store.
        """
        if (nodes := tuple(sorted(names))) not in self._tried:
            candidates = [own] if own else list(self._candidates(nodes))
            tried, driven = self._log_in(candidates, self._start_timeout_s(nodes))
            if driven is not None and own is None:
                tried, driven = self._in_applications_database(driven) or (tried, driven)
            if driven is not None:
                self._cleanup.callback(self._remove_data, driven)
                tried = replace(tried, error=self._write_and_read(driven))
                if tried.error:
                    tried = replace(tried, regression=describe_regression(driven, self._services))
            self._tried[nodes] = tried, driven

    def try_cluster(self, names: Collection[str], own: _Named | None = None) -> TriedStore:
        """Try a store's driver on its nodes; return the driver's settings and the findings.

        This waits until the nodes are healthy.
        """
        self.try_data(names, own)
        tried, driven = self._tried[tuple(sorted(names))]
        if driven is None or tried.error:
            return tried

        def find_unhealthy() -> Iterator[str]:
            for name in driven.containers:
                if reason := driven.why_unhealthy(name):
                    yield f"{name} is unhealthy: {reason}"

        problems = await_no_problems(
            find_unhealthy, LIVE, self._start_timeout_s(names), every_s=RETRY_INTERVAL_S
        )
        has_leader = len(driven.containers) > 1 and driven.has_leader()
        survey = driven.survey()
        for gap in describe_gaps(survey):
            self._say(gap)
        return replace(
            tried,
            survey=survey,
            error="".join(problems[:1]),
            has_leader=has_leader,
            candidates=driven.count_candidates(),
            why_no_copy_test=driven.why_no_copy_test(),
            backup=suggest_backup(driven, self._services),
            cache_sign=driven.find_cache_sign(),
        )

    def try_proxies(self, tried: TriedStore, neighbours: Neighbours) -> TriedStore:
        """Find the balancers and poolers in front of a store, and add them to its settings."""
        _, driven = self._tried[tuple(sorted(tried.settings.nodes))]
        if driven is None or tried.error:
            return tried
        tried = ProxyTryout(driven, neighbours).add_to(tried)
        for service, port in tried.settings.proxies.items():
            self._say(f"Found {service}:{port} in front of {driven.name}.")
        return tried

    @property
    def _working(self) -> list[DrivenStore]:
        return [driven for tried, driven in self._tried.values() if driven and not tried.error]

    def save_points(self) -> dict[str, str]:
        """Return the mount point in which each store node saves its data when it stops.

        Only the stores whose driver works are included.
        """
        return {name: point for one in self._working for name, point in one.save_points().items()}

    def close(self) -> None:
        """Remove the data written to try the stores' drivers, and close their connections."""
        self._cleanup.close()

    def _start_timeout_s(self, names: Collection[str]) -> float:
        """Return how many seconds the given services may take to start.

        A store may take as long for its first start as for a recovery.
        """
        stores = [self._matches[name].store for name in names if name in self._matches]
        return max([START_TIMEOUT_S, *(store.recovery_budget_s for store in stores)])

    def _remove_data(self, driven: DrivenStore) -> None:
        if (left := driven.remove_data()) and self._may_keep_data():
            self._say(left)

    # -- settings ----------------------------------------------------------------------------------

    def _candidates(self, nodes: Sequence[str]) -> Iterator[_Named]:
        """Yield the driver settings to try for a store, the simplest first.

        Connecting through a tunnel into the container comes last, since no network fault affects
        that.
        """
        store = self._matches[nodes[0]].store
        containers = [name for node in nodes for name in self._services.replicas_of(node)]
        sources = list(map(self._services.login_source, containers))
        configs = find_configs(self._services, store, containers)
        logins: list[Mapping[str, object]] = [*find_logins(store, sources, configs)]
        lines = self._services.processes[containers[0]]
        if more := dict(_failover_ports(store, lines, sources=sources, configs=configs)):
            logins = [*({**login, **more} for login in logins), *logins]
        ports = self._ports_of(nodes, store)

        name = nodes[0] if len(containers) == 1 else store.group
        for host, tls, port, login in itertools.product(_HOSTS, (False, True), ports, logins):
            if tls or "certificate" not in login:
                values = {"kind": store.kind, "nodes": nodes, "port": port, "host": host}
                yield name, parse_store(name, {**values, "tls": tls, **login})

    def _ports_of(self, nodes: Sequence[str], store: KnownStore) -> Iterator[object]:
        """Yield the ports to try for a store's driver: one for all nodes, or one per node."""
        listeners = {}
        for node in nodes:
            container = self._services.replicas_of(node)[0]
            configs = find_configs(self._services, store, [container])
            source = self._services.login_source(container)
            listeners[node] = search_configs(store.listeners, source, configs)
        named = {node: port for node in nodes if (port := self._port_of(node))}
        for ports in ports_to_try(listeners) or [named]:
            is_one_port = len(ports) == len(nodes) and len(set(ports.values())) == 1
            yield ports[nodes[0]] if is_one_port else ports or None

    def _port_of(self, service: str) -> int | None:
        match = self._matches[service]
        environment = self._services.details[service].config.environment
        texts = [match.variables.get("port"), *map(environment.get, match.store.port_variables)]
        return _first_port(texts)

    def _log_in(self, candidates: Sequence[_Named], timeout_s: float) -> _Result:
        """Try several driver settings on a store; return the first whose login works.

        If none does, return the most informative failure. A starting server may still create its
        accounts, so a rejected login is retried, but only for the usual time of a start. A feature
        that the driver needs and the server lacks is not waited for.
        """
        results: list[_Result] = []

        def try_in_turn() -> list[str]:
            results.clear()
            for name, settings in candidates:
                results.append(self._try_login(name, settings))
                if results[-1][1] is not None:
                    return []
            results[:] = _without_futile_logins(results)
            return ["no login"]

        def has_answer() -> bool:
            return any(tried.is_rejected or tried.is_unsupported for tried, _ in results)

        def is_hopeless() -> bool:
            has_rejection = any(tried.is_rejected for tried, _ in results)
            return any(tried.is_unsupported for tried, _ in results) and not has_rejection

        retry = partial(await_no_problems, try_in_turn, LIVE, every_s=RETRY_INTERVAL_S)
        problems = retry(timeout_s, give_up=has_answer)
        if problems and has_answer():
            problems = retry(START_TIMEOUT_S, give_up=is_hopeless)
        if problems:
            return min(results, key=lambda result: _vagueness(result[0]))
        if len(results) > 1:  # the first ones may have failed only because a node was starting
            working = results[-1]
            return working if try_in_turn() else results[-1]
        return results[-1]

    def _in_applications_database(self, working: DrivenStore) -> _Result | None:
        """Log a store's driver in to the database that the application uses, if that is safe.

        Otherwise return None. That database may have weaker settings than the server's default one.
        """
        store = self._matches[working.settings.nodes[0]].store
        sources = list(map(self._services.login_source, working.containers))
        place = next(existing_places(store.databases, sources, ()), "")
        current = working.settings.texts().get("database", "")
        if not place or resolve(place, sources) == resolve(current, sources):
            return None
        settings = msgspec.structs.replace(working.settings, database=place)
        tried, driven = self._try_login(working.name, settings)
        if objection := tried.error if driven is None else driven.why_unsafe():
            self._say(
                f"{working.name} is tested in the database {current}, whose settings may differ "
                f"from those of {place}. The reason: {objection}"
            )
            return None
        return tried, driven

    def _try_login(self, name: str, settings: StoreSettings) -> _Result:
        try:
            driven = DrivenStore(self._services, name, settings)
        except TargetError as error:
            return TriedStore(settings, str(error)), None
        if errors := driven.try_login():
            driven.close()
            reasons = errors.values()
            tried = TriedStore(
                driven.settings,
                driven.explain_login(errors),
                is_rejected=any(isinstance(one, LoginError) for one in reasons),
                is_unsupported=any(isinstance(one, UnsupportedServerError) for one in reasons),
                is_forming=any(isinstance(one, FollowerError) for one in reasons),
            )
            return tried, None
        return TriedStore(driven.settings), self._cleanup.enter_context(closing(driven))

    # -- data --------------------------------------------------------------------------------------

    def _write_and_read(self, driven: DrivenStore) -> str:
        """Write to a store until its nodes show the data; return why that failed, or else ""."""
        if objection := driven.why_unsafe():
            return objection
        shown = rehearsal_for(driven.new_store(), LIVE).show_values(START_TIMEOUT_S)
        self.shown |= {container_of(node): value for node, value in shown.by_node.items()}
        for container in driven.containers:  # until then, only a compressed log may have the ids
            match = self._matches.get(service_of(container))
            if match and match.role.needs_flush:
                driven.flush(container)
        return shown.problem


def _without_futile_logins(results: Sequence[_Result]) -> list[_Result]:
    """Drop the failed logins of a driver at ports whose server the driver does not support.

    No other login would help at such a port. The attempts whose error reports the lack of support
    are kept.
    """

    def listener(tried: TriedStore) -> object:
        return tried.settings.host, tried.settings.port, tried.settings.tls

    unsupported = [listener(tried) for tried, _ in results if tried.is_unsupported]
    return [
        (tried, driven)
        for tried, driven in results
        if tried.is_unsupported or listener(tried) not in unsupported
    ]


def _vagueness(tried: TriedStore) -> tuple[bool, ...]:
    """Return a sort key that puts the most informative failure to log in to a store first.

    A server that has answered tells the user more than a port that has not.
    """
    return not tried.is_rejected, not tried.is_unsupported, not tried.is_forming


def _failover_ports(
    store: KnownStore,
    lines: Sequence[str],
    *,
    sources: Sequence[LoginSource],
    configs: Sequence[str],
) -> Iterator[tuple[str, int | None]]:
    for failover in store.failovers:
        for setting, texts in (
            failover.ports.items() if has_process(failover.process, lines) else ()
        ):
            places = existing_places(texts, sources, configs)
            yield setting, _first_port(resolve(place, sources) for place in places)


def _first_port(texts: Iterable[object]) -> int | None:
    ports = (_LAST_PORT.search(str(text)) for text in texts if text)
    return next((int(port[1]) for port in ports if port), None)


def driven_services(matches: Mapping[str, RoleMatch], names: Collection[str]) -> list[str]:
    """Return those of the given services that hold data of a store for which there is a driver."""
    return [name for name in names if matches[name].store.kind and matches[name].role.files]
