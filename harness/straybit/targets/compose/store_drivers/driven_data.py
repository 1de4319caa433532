"""The user's own data in a store on containers: surveying it, following it, and watching it."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator
from contextlib import closing, suppress
from functools import cached_property, partial
from typing import Any

from msgspec.structs import replace

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.checkers.data.own import name_datasets
from straybit.chaos.history.survey import Dataset, StoreSurvey
from straybit.chaos.workload.connections.pool import Connect
from straybit.stores.catalog import driver_for, facts_for
from straybit.stores.facts import BackupFacts
from straybit.stores.node import StoreRun
from straybit.stores.own_data.contents import DatasetReader, FoundText, TableReader, TextFinder
from straybit.stores.own_data.object_watch import ObjectWatch
from straybit.stores.own_data.objects import ObjectReader
from straybit.stores.own_data.readers import READ_TIMEOUT_S
from straybit.stores.own_data.reading import Reading
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.stores import add_store
from straybit.stores.own_data.values.tables import ValueReader
from straybit.stores.own_data.volatile import VolatileData
from straybit.stores.own_data.watch import FIRST_READ_S, OwnDataWatch, StoreMemory, read_samples
from straybit.stores.own_data.weakest import copy_weakest
from straybit.stores.own_data.witness import Witness
from straybit.stores.settings import AUTO
from straybit.stores.weaknesses import quote_setting
from straybit.targets.announce import announce
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.store_drivers.driven_survey import describe_gaps
from straybit.targets.compose.store_drivers.starts import find_started


class DrivenData:
    """Lists and reads the user's own data in a store, and finds out whether trials change it.

    It uses the store's driver. `survey`, `adapt` and `watch` serve as the members of a `Store`.
    """

    def __init__(
        self,
        services: ComposeServices,
        run: StoreRun[Any],
        *,
        ask: Callable[[Collection[str]], StoreSurvey],
        connect: Connect,
        ask_original: Callable[[], VolatileData],
    ) -> None:
        self._ask_original = ask_original
        self._services = services
        self._run = run
        self._ask = ask
        self._connect = connect
        self._last: StoreSurvey | None = None
        self._seen: dict[str, Dataset] = {}
        """Every dataset that a survey has seen.

        One that a test has destroyed still counts for the next.
        """
        self._memory = StoreMemory()
        self._announced: set[str] = set()
        self.gaps: list[str] | None = None
        """A sentence for each untested part of the original's data; None until it is listed."""
        self.is_required = False
        """Whether the user's data must be checked for changes, as in the test of a restore."""
        self.new_witness: Callable[[], Witness] | None = None
        """Creates each trial's observer of the application's requests to the store; or None."""

    @property
    def has_tables(self) -> bool:
        """Whether the store has SQL tables."""
        return issubclass(driver_for(self._run.nodes[0].settings.kind), TableReader)

    @property
    def has_values(self) -> bool:
        """Whether the store's tables are compared before and after the application is upgraded."""
        settings = self._run.nodes[0].settings
        is_wanted = settings.check_own_data and not settings.cache
        return is_wanted and issubclass(driver_for(settings.kind), ValueReader)

    def add_values(self, inventory: Inventory, store: str) -> None:
        """Read all tables of a store before the application is upgraded, to find lost values later.

        The values are added to `inventory`, under the name `store`.
        """
        nodes = [node.name for node in self._run.nodes]
        add_store(inventory, store, nodes, self._connect, now_unix=self._services.clock.unix_now())

    def read_texts(self) -> Iterator[str]:
        """Yield the text values in the store's SQL tables, as its first node returns them."""
        if not self.has_tables:
            return
        datasets = (self._last or self._ask(())).datasets
        deadline = LIVE.now() + FIRST_READ_S
        with closing(self._connect(self._run.nodes[0].name, READ_TIMEOUT_S)) as connection:
            for dataset in datasets:
                if LIVE.now() < deadline:
                    with suppress(OSError):
                        yield from TableReader.of(connection).read_texts(dataset)

    def find_texts(self, marker: str) -> Iterator[FoundText]:
        """Search a store's data for text values that contain a string, within a time limit."""
        if not issubclass(driver_for(self._run.nodes[0].settings.kind), TextFinder):
            return
        datasets = self._ask(()).datasets
        deadline = LIVE.now() + FIRST_READ_S
        for node in self._run.nodes:
            with closing(self._connect(node.name, READ_TIMEOUT_S)) as connection:
                for dataset in datasets:
                    if LIVE.now() < deadline:
                        with suppress(OSError):
                            yield from TextFinder.of(connection).find_texts(dataset, marker)

    def read_all(self) -> list[Reading]:
        """Return a sample of each table, topic or similar dataset that the store has now."""
        return read_samples(self._ask(()), self._connect)

    def _announce_once(self, line: str) -> None:
        if line not in self._announced:
            self._announced.add(line)
            announce(line)

    @cached_property
    def _inherited(self) -> VolatileData:
        return self._ask_original()

    def with_original(self, survey: StoreSurvey) -> StoreSurvey:
        """Add to the list of a copied store's tables and queues those that only the original has.

        The original keeps them only in memory, so they were not copied.
        """
        names = {dataset.name for dataset in survey.datasets}
        if self.gaps is None:  # later, a trial may have lost them
            self.gaps = list(self._describe_gaps(survey))
            for line in self.gaps:
                self._announce_once(line)
        lost = [dataset for dataset, _ in self._inherited.readings if dataset.name not in names]
        if not lost:
            return survey
        return replace(survey, datasets=(*lost, *survey.datasets), new_dataset=None)

    def _describe_gaps(self, survey: StoreSurvey) -> Iterator[str]:
        if why := self._inherited.why_unread:
            yield (
                f"{survey.name}: straybit could not ask your own container for data that is only "
                f"in memory ({why}). The copy lacks that."
            )
        names = {dataset.name for dataset in survey.datasets}
        unsaved = [dataset for dataset in self._inherited.other if dataset.name not in names]
        if unsaved and not (survey.why_no_datasets or survey.has_more_datasets):
            yield (
                f"{survey.name}: the copy lacks {name_datasets(unsaved)}, "
                "which was not on disk when the copy was taken."
            )

    def survey(self, away: Collection[str] = ()) -> StoreSurvey:
        """Ask the store's nodes for their settings and datasets, and return the answers.

        Also tell the user what the nodes do not report.
        """
        self._last = survey = self._ask(away)
        self._seen |= {dataset.name: dataset for dataset in survey.datasets}
        for gap in () if away else describe_gaps(survey):
            self._announce_once(gap)
        return survey

    def adapt(self, stopped: Collection[str]) -> None:
        """Make straybit's test data in a store as durable as the user's least durable data there.

        This chooses values for the store's settings that are `auto`, for a trial that stops the
        given nodes. In a message broker, straybit keeps its current topic if possible, since the
        test may have looked up that topic's leader.
        """
        run = self._run
        stops_all = all(node.name in stopped for node in run.nodes)
        is_settled = stops_all == run.stops_all and run.topics.current is not None
        run.stops_all = stops_all
        node = run.nodes[0]
        settings = node.settings
        if is_settled or all(getattr(settings, name) != AUTO for name in settings.followers):
            return
        survey = self.survey() if stops_all or self._last is None else self._last
        earlier = node.settings_in_force
        run.copied = copy_weakest(
            settings, self._seen.values(), node_count=len(run.nodes), stops_all=stops_all
        )
        if node.settings_in_force != earlier:
            run.topics.retire()
        for name, (value, origin) in run.copied.items():
            if value != getattr(earlier, name):
                setting = quote_setting(name, str(value).lower())
                self._announce_once(
                    f"{survey.name}: for straybit's data, {setting}, as for {origin}."
                )

    def watch(self, away: Collection[str]) -> OwnDataWatch | None:
        """Return an object that finds out whether a trial changes the user's own data in a store.

        Return None if the description does not ask for that comparison.
        """
        settings = self._run.nodes[0].settings
        driver = driver_for(settings.kind)
        is_wanted = (settings.check_own_data or self.is_required) and not settings.cache
        if not (self._last and is_wanted and issubclass(driver, DatasetReader)):
            return None
        return OwnDataWatch(
            self._last,
            self._run,
            connect=self._connect,
            item_noun=driver.item_noun,
            find_writer=self._find_writer,
            find_test_writer=self._find_test_writer,
            find_started=partial(find_started, self._services, self._services.clock.unix_now()),
            memory=self._memory,
            away=away,
            inherited=self._inherited.readings,
            last_outage=lambda node: self._services.last_outages.get(container_of(node)),
            witness=self.new_witness() if self.new_witness else None,
            objects=self._watch_objects() if self.is_required else None,
            not_compared=(facts_for(settings.kind).backup or BackupFacts()).not_compared,
        )

    def _watch_objects(self) -> ObjectWatch | None:
        settings = self._run.nodes[0].settings
        if not issubclass(driver_for(settings.kind), ObjectReader):
            return None
        nodes = [node.name for node in self._run.nodes]
        return ObjectWatch(
            nodes, self._connect, is_exempt=settings.is_exempt, is_named=self._names_login
        )

    def _names_login(self, role: str) -> bool:
        """Return whether another service seems to log in to the store as a given database role.

        That is so if one of its environment variables is the role's name, or has it in a login.
        """
        name = re.escape(role)
        pattern = re.compile(rf"^{name}$|://{name}[:@]|\b(user\w*|user id|uid)={name}\b", re.I)
        own = {container_of(node.name) for node in self._run.nodes}
        others = (name for name in self._services.names if name not in own)
        variables = (self._services.login_source(name).environment for name in others)
        return any(pattern.search(value) for one in variables for value in one.values())

    def _find_writer(self) -> str:
        """Name a client, such as another service, that could write to a store besides straybit.

        The store's own software does not count. Return "" if there is none.
        """
        services, description = self._services, self._services.description
        own = [container_of(node.name) for node in self._run.nodes]
        software = services.known_store(own[0])
        others = [
            name
            for name in services.names
            if name not in own and (software is None or services.known_store(name) is not software)
        ]
        if others:
            likeliest = min(others, key=lambda name: services.known_store(name) is not None)
            return f"another service, such as {service_of(likeliest)},"
        if any(services.details[name].host_config.port_bindings for name in own):
            return "a client of its published port"
        writes = services.in_services(description.write)
        if description.traffic or description.reset or writes or description.put:
            return "a command of the description"
        return self._find_test_writer()

    def _find_test_writer(self) -> str:
        """Name the test itself as a possible writer of a store, if its code has connected to it.

        The result is the phrase "a client of the test" for a message, or else "".
        """
        own = (container_of(node.name) for node in self._run.nodes)
        has_client = any(map(self._services.routes.has_had_client, own))
        return "a client of the test" if has_client else ""
