"""An entry of `stores` in x-straybit, on the running containers."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from typing import Any

import msgspec

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.files import read_file
from straybit.chaos.errors import TargetError
from straybit.chaos.history.survey import Dataset, StoreSurvey
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.limits import Limit
from straybit.chaos.workload.connections.load import Load
from straybit.chaos.workload.connections.pool import ConnectionPool
from straybit.chaos.workload.connections.room import Room
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S, Store, UsersProxy
from straybit.chaos.workload.recorder import describe_error
from straybit.quoting import gate
from straybit.stores.capabilities import (
    CacheQuery,
    CacheSign,
    CandidacyQuery,
    Flusher,
    LateSaver,
    LogDriver,
)
from straybit.stores.catalog import driver_for, facts_for
from straybit.stores.driver import Driver, FollowerError
from straybit.stores.node import StoreNode, StoreRun
from straybit.stores.own_data.contents import DatasetReader
from straybit.stores.own_data.reading import Reading
from straybit.stores.references import LoginSource, UnresolvedError, resolve
from straybit.stores.settings import SECRETS, StoreSettings
from straybit.stores.survey import survey_store
from straybit.targets.announce import announce
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.disks.volumes import mounts_of, point_around
from straybit.targets.compose.network.node_names import container_of, node_of
from straybit.targets.compose.store_drivers import driven_survey
from straybit.targets.compose.store_drivers.driven_data import DrivenData
from straybit.targets.compose.store_drivers.driven_log import DrivenLog
from straybit.targets.compose.store_drivers.driven_room import StoreInspector
from straybit.targets.compose.store_drivers.login_errors import explain_login
from straybit.targets.compose.store_drivers.original_store import (
    read_dataset_in_original,
    read_original,
)

PROBE_TIMEOUT_S = 3.0
"""The time limit of a question about a node."""

_Driver = Driver[Any, Any]


class DrivenStore:
    """A store in running containers, which straybit reads and writes through its own driver.

    Close it after its last use. Raises TargetError and BackendError.
    It `is_temporary` if straybit has created its containers and volumes, and will remove them.
    """

    def __init__(
        self,
        services: ComposeServices,
        name: str,
        settings: StoreSettings,
        *,
        is_temporary: bool = False,
    ) -> None:
        self.name = name
        self.is_kept = False
        """Whether straybit's test data must stay in the store, because a test has failed."""
        self._is_temporary = is_temporary
        self._services = services
        self._facts = facts_for(settings.kind)
        self._driver = driver_for(settings.kind)
        self._run: StoreRun[Any] = StoreRun()
        self._pool = ConnectionPool(self._connect)
        self._stores: list[Store] = []
        self._only_leaders_write = False
        self.data = DrivenData(
            services,
            self._run,
            ask=self.survey,
            connect=self._connect,
            ask_original=lambda: read_original(name, self.nodes, services),
        )
        self._inspector = StoreInspector(
            name, self.errors_of, memory_limits=self._memory_limits, say=announce
        )
        self._room = Room(self._inspector.inspect, partial(services.limits.note, name))

        containers = []
        for service in settings.nodes:
            if not (replicas := services.replicas_of(service)):
                raise TargetError(f"stores.{name}: {service} is not running. Start it.")
            containers += replicas
        for service in settings.proxies.keys() - set(services.names):
            raise TargetError(f"stores.{name}.proxies: {service} is not running. Start it.")
        self.proxies = list(map(UsersProxy, settings.proxies))
        self._sources: dict[str, LoginSource] = {}
        self.use(containers, settings)

    def use(self, containers: Sequence[str], settings: StoreSettings) -> None:
        """Set the containers that are a store's nodes, as after nodes were added or removed.

        Credentials are still looked up in the environment of former nodes, since a removed
        container may have been the only one with the password.
        """
        self.containers = containers
        self.settings = settings.for_nodes(len(self.containers))
        self._sources |= {name: self._services.login_source(name) for name in containers}
        self._nodes = {node.name: node for node in map(self._node_in, self.containers)}
        self._run.nodes = list(self._nodes.values())

    def _node_in(self, container: str) -> StoreNode[Any]:
        services, routes = self._services, self._services.routes
        settings = self._settings_in(container)
        texts = settings.texts()
        for secret in [*map(texts.get, SECRETS), texts.get("user", "").partition(":")[2]]:
            gate.learn_secret(secret or "")
        port = settings.port_of(service_of(container))
        address_of = partial(routes.current, container, from_inside=bool(settings.host))
        return StoreNode(
            node_of(container, list(services)),
            settings,
            partial(address_of, port),
            self._run,
            incarnation=lambda: services.incarnations[container],
            hosts=partial(routes.hosts_of, container),
            address_of=address_of,
            execute=partial(self._execute, container),
            identity=b"\n".join(self._read_identity(container, settings)),
        )

    @property
    def nodes(self) -> list[StoreNode[Any]]:
        """The store's nodes."""
        return self._run.nodes

    def node_behind(self, proxy: str, port: int) -> StoreNode[Any]:
        """Return the connection details for reaching a store through a balancer or a pooler."""
        address = partial(self._services.routes.current, proxy, port)
        return replace(self.nodes[0], name=proxy, address=address, is_proxy=True, incarnation=int)

    def _execute(self, container: str, command: str, timeout_s: float) -> str:
        try:
            return self._services.shells.run(container, UserCommand("stores", command, timeout_s))
        except BackendError as error:
            raise OSError(str(error)) from None

    def _settings_in(self, container: str) -> StoreSettings:
        """Return the settings for connecting to a store's node, with `$VARIABLE`s expanded.

        A variable is looked up in that node's environment, and then in the other nodes'. A standby
        has its primary's users, but often not the variables with their passwords.
        """
        sources = [self._sources[container], *self._sources.values()]
        values = {}
        for key, text in self.settings.texts().items():
            try:
                values[key] = resolve(text, sources)
            except UnresolvedError as error:
                what = f"the variable {error.reference}" if error.is_variable else error.reference
                if error.is_variable and key in SECRETS:
                    what = "a variable"
                raise TargetError(
                    f"stores.{self.name}.{key} names {what}, which none of its nodes has. "
                    "For a dollar sign itself, write $$$$."
                ) from None
        return msgspec.structs.replace(self.settings, **values)

    def _read_identity(self, container: str, settings: StoreSettings) -> Iterator[bytes]:
        for key, path in (("certificate", settings.certificate), ("key", settings.key)):
            if not path:
                continue
            try:
                engine = self._services.application.engine
                _, content = read_file(engine, self._services.inspect(container), path)
            except OSError as error:
                raise TargetError(f"stores.{self.name}.{key}: {path}: {error}") from None
            if not content:
                raise TargetError(f"stores.{self.name}.{key}: {container} has no file {path}.")
            yield bytes(content)

    def _connect(self, node: str, timeout_s: float) -> _Driver:
        if port := self.settings.proxies.get(node):
            return self._driver(self.node_behind(node, port), timeout_s)
        if node not in self._nodes:
            raise ConnectionRefusedError(f"{node} has retired")
        return self._driver(self._nodes[node], timeout_s)

    def _connect_workload(self, node: str, timeout_s: float) -> _Driver:
        driver = self._connect(node, timeout_s)
        driver.room = self._room
        return driver

    def _memory_limits(self, node: str) -> list[Limit]:
        return self._services.limits.memory_limits(container_of(node))

    @contextmanager
    def _probing(self, node: str) -> Iterator[_Driver]:
        with self._pool.lend(node, PROBE_TIMEOUT_S) as connection:
            assert isinstance(connection, Driver)
            yield connection

    def errors_of(self, ask: Callable[[_Driver], object]) -> dict[str, OSError]:
        """Send a driver's request to all of a store's nodes at once; return the errors by node."""

        def error_of(node: str) -> OSError | None:
            try:
                with self._probing(node) as driver:
                    ask(driver)
            except OSError as error:
                return error
            return None

        errors = LIVE.together([partial(error_of, node) for node in self._nodes])
        return {node: error for node, error in zip(self._nodes, errors, strict=True) if error}

    # -- before the first test ---------------------------------------------------------------------

    def try_login(self) -> dict[str, OSError]:
        """Try to log in to each node of the store and read, and return the errors by node."""
        return self.errors_of(lambda driver: driver.require_login())

    def explain_login(self, errors: Mapping[str, OSError]) -> str:
        """Return a message that explains why logging in to a store's nodes has failed."""
        return explain_login(self.name, self.settings, errors)

    def why_unsafe(self) -> str:
        """Return why straybit must not write to this store, or an empty string.

        Call this before the first write.
        """
        self._inspector.await_answers()
        return self._room.review()

    def has_leader(self) -> bool:
        """Return whether the store has a leader, which it lacks if all nodes are equal.

        All nodes are equal under Galera, for example.
        """
        return len(self._nodes) == 1 or bool(self.errors_of(lambda one: one.require_leader()))

    def count_candidates(self) -> int:
        """Return how many of a store's nodes are eligible to become its leader."""
        if not issubclass(self._driver, CandidacyQuery):
            return len(self._nodes)
        barred = self.errors_of(lambda driver: CandidacyQuery.of(driver).require_candidacy())
        return len(self._nodes) - len(barred)

    def find_cache_sign(self) -> CacheSign | None:
        """Return a sign that the store is used as a cache, if its driver finds one."""
        with suppress(OSError), self._probing(next(iter(self._nodes))) as driver:
            if isinstance(driver, CacheQuery):
                return driver.find_cache_sign()
        return None

    def save_points(self) -> dict[str, str]:
        """Return the mount point to which each node says that it will save its data on shutdown.

        For a folder outside all mounts, return the folder itself.
        """
        if not issubclass(self._driver, LateSaver):
            return {}
        points = {}
        for container, node in zip(self.containers, self._nodes, strict=True):
            with suppress(OSError), self._probing(node) as driver:
                if folder := LateSaver.of(driver).save_folder():
                    mounts = mounts_of(self._services.details[container])
                    points[container] = point_around(folder, mounts) or folder
        return points

    def survey(self, away: Collection[str] = ()) -> StoreSurvey:
        """Ask the store's nodes about their settings, roles and data. Skip those `away`."""
        survey = survey_store(self.name, self._run.nodes, self._probing, away=away)
        survey = driven_survey.complete(survey, self._facts, self._services)
        return msgspec.structs.replace(
            self.data.with_original(survey),
            only_leaders_write=self._only_leaders_write,
            can_read_own_data=issubclass(self._driver, DatasetReader),
        )

    def read_in_original(self, dataset: Dataset) -> Reading:
        """Read a few items of a table or topic in the user's original store, not in the copy.

        Raises EngineError.
        """
        return read_dataset_in_original(dataset, self.nodes, self._services)

    def describe_gaps(self) -> list[str]:
        """Return a sentence for each part of the original store's data that its copy lacks."""
        return self.data.gaps or []

    def new_store(self) -> Store:
        """Return the `Store` object through which workloads read and write this store.

        The store's nodes must be working.
        """
        settings = self.settings
        kinds = self._driver.kinds
        if self._driver.always_has_leader or self.has_leader():
            kinds |= {Kind.LEADER}
            self._only_leaders_write = self._driver.only_leaders_write
        advice = f"Check the `nodes` of stores.{self.name}, and that its user may write."
        store = Store(
            self.name,
            dict.fromkeys(self._nodes, kinds),
            self._connect_workload,
            keeps_data_s=self._services.description.keeps_data_s,
            is_cache=settings.cache,
            takes_long_values=True,
            replicates_one_log=self._facts.replicates_one_log,
            load=Load(settings.rate, settings.max_megabytes),
            advice=dict.fromkeys([Kind.SCAN, Kind.GET, Kind.RECEIVE], advice),
            room=self._room,
            topics=self._run.topics,
            reads_own_logs=True,
            survey=self.data.survey,
            watch_own_data=self.data.watch,
            has_values=self.data.has_values,
            proxies=self.proxies,
            adapt=self.data.adapt,
        )
        store.log = self._log_of(store)
        self._stores.append(store)
        return store

    def _log_of(self, store: Store) -> DrivenLog | None:
        if (facts := self._facts.full_copy) is None:
            return None
        return DrivenLog(store, facts, services=self._services, is_temporary=self._is_temporary)

    def why_no_copy_test(self) -> str:
        """Return why `init` should not draft a test of a replica's full resync, or ""."""
        if not issubclass(self._driver, LogDriver):
            return ""
        if not self.errors_of(lambda one: one.require_leader()):
            return "it has no follower"
        log = self._log_of(self.new_store())
        return log.why_not_drafted() if log else ""

    # -- during tests, and after them --------------------------------------------------------------

    def why_unhealthy(self, container: str) -> str:
        """Return why a store's node is unhealthy according to its driver, or an empty string."""
        try:
            with self._probing(node_of(container, list(self._services))) as driver:
                driver.require_health()
        except OSError as error:
            return describe_error(error)
        return ""

    def has_capability(self, capability: type) -> bool:
        """Return whether the store's driver implements an optional interface (a capability).

        These are defined in `stores/capabilities.py`.
        """
        return issubclass(self._driver, capability)

    @contextmanager
    def backed_up(self) -> Iterator[None]:
        """Set the store up for the test of a backup, during a `with` block.

        The workload then writes to two tables instead of one, and the user's own data is checked
        for changes even if the description turns that off.
        """
        before = self._run.has_two_tables
        self._run.has_two_tables = self.data.is_required = True
        try:
            yield
        finally:
            self._run.has_two_tables = self.data.is_required = before

    def flush(self, container: str) -> None:
        """Ask a store's node to flush its data to disk. Ignore a node that does not answer."""
        node = node_of(container, list(self._services))
        with suppress(OSError), closing(self._connect(node, OPERATION_TIMEOUT_S)) as driver:
            if isinstance(driver, Flusher):
                driver.flush()

    def remove_data(self) -> str:
        """Remove the test data that this run has written to the store.

        Return a sentence if some of it is left.
        """
        if not self._stores:  # it has written nothing, and even a removal could reach others
            return ""
        left = f"The data in {self.name} whose name begins with {self._run.name} is left"
        if self.is_kept:
            return f"{left}, because a test has failed."
        errors: list[OSError] = []
        for node in self._nodes:
            with closing(self._connect(node, OPERATION_TIMEOUT_S)) as driver:
                try:
                    if driver.removes_through_any_node:
                        driver.remove_data()
                        return ""
                    driver.require_leader()
                    driver.remove_data()
                except OSError as error:
                    errors.append(error)
        failures = [error for error in errors if not isinstance(error, FollowerError)]
        if failures or len(errors) == len(self._nodes):
            return f"{left}: {describe_error(failures[0]) if failures else 'it has no leader'}."
        return ""

    def close(self) -> None:
        """Close all connections to the store's nodes."""
        self._pool.close()
        for store in self._stores:
            store.close()
