"""Follow the ids that go through an application: without a fault, and after a loss."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.chaos.workload.values import MARKER, count_values
from straybit.quoting import gate
from straybit.stores.own_data.sqlite import find_texts
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit.targets.compose.own_data.application import ApplicationData
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.own_data.reader import read_sqlite
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.store_drivers.starts import is_store
from straybit.targets.compose.writes.way import (
    FileRole,
    Holder,
    Hop,
    KeptFile,
    find_carrying_links,
    find_hops,
)
from straybit_faults.disk.census_protocol import FileTraits


class IdTracker:
    """Finds the ids of the workload's writes in an application's traffic, stores and files.

    Methods raise BackendError and ProxyError.
    """

    def __init__(
        self,
        services: ComposeServices,
        links: ComposeLinks,
        own_data: ApplicationData,
        stores: Sequence[DrivenStore],
    ) -> None:
        self._services = services
        self._links = links
        self._own_data = own_data
        self._stores = stores
        self._first_event = 0

    @property
    def containers(self) -> list[str]:
        """The application's containers that do not run a store."""
        return [name for name in self._services.names if not is_store(self._services, name)]

    @property
    def _store_services(self) -> set[str]:
        services = self._services
        proxies = (store.proxies for store in services.description.stores.values())
        return {service_of(name) for name in services.names if is_store(services, name)}.union(
            *proxies
        )

    # -- the traffic -------------------------------------------------------------------------------

    def record(self, *, between_services: bool = False) -> None:
        """Record the services' network traffic to the stores from now on.

        With `between_services`, also record their traffic to each other.
        """
        if isinstance(self._services.proxies, Attachment):
            stores = self._store_services
            for link in self._links.server.proxies():
                caller, callee = link_ends(link)
                if (between_services or callee in stores) and caller not in (TEST, *stores):
                    self._links.observe(link)
        self.skip_traffic()

    def skip_traffic(self) -> None:
        """Discard the traffic between services and stores that has been recorded so far."""
        for event in self._links.server.traffic(self._first_event).passages[-1:]:
            self._first_event = event.seq + 1

    def read_hops(self) -> tuple[dict[str, list[Hop]], bool]:
        """Return the path of each workload write between services and stores, by the write's key.

        It comes from finding the write's id in the recorded network traffic. Also return whether
        that recording is complete.
        """
        events = self._links.server.traffic(self._first_event).passages
        is_complete = not (events and 0 < self._first_event < events[0].seq)
        of_services = (event for event in events if link_ends(event.proxy)[0] != TEST)
        return find_hops(of_services, self._store_services), is_complete

    def read_carrying_links(self) -> set[tuple[str, str]]:
        """Return the caller and the callee of each recorded link that has carried a written id."""
        events = self._links.server.traffic(self._first_event).passages
        return find_carrying_links(events)

    # -- the stores --------------------------------------------------------------------------------

    def find_holders(self, files: Collection[KeptFile]) -> dict[str, set[Holder]]:
        """Search the stores for the workload's writes; return the tables or queues that hold each.

        The result is by the write's key. The SQLite databases among `files` are searched, too.
        """
        holders = defaultdict(set)
        for holder, text in (*self._search_stores(), *self._search_sqlite(files)):
            for key in count_values(text):
                holders[key].add(holder)
        return dict(holders)

    def _search_stores(self) -> Iterator[tuple[Holder, str]]:
        for store in self._stores:
            for place, text in store.data.find_texts(MARKER):
                yield Holder(store.name, gate.mask(place)), text

    def _search_sqlite(self, files: Collection[KeptFile]) -> Iterator[tuple[Holder, str]]:
        services = self._services
        for file in (one for one in files if one.role is FileRole.SQLITE):
            with suppress(OSError, BackendError):
                details = services.inspect(file.container)
                image = read_sqlite(services.application.engine, details, file.path)
                for table, text in find_texts(image, MARKER):
                    yield Holder(file.path, f"the table {table}"), text

    # -- the files ---------------------------------------------------------------------------------

    def take_censuses(self) -> dict[str, Census]:
        """List the files in each of the application's containers, except those of stores.

        Nothing is listed unless the tests run on a copy.
        """
        names = self.containers if self._services.copy else ()
        results = self._own_data.take_censuses(names).items()
        return {name: census for name, census in results if isinstance(census, Census)}

    def examine(
        self, paths: Mapping[str, Sequence[str]], write: Callable[[], object], text: str
    ) -> dict[str, dict[str, FileTraits]]:
        """Make one write through the application, and return how it changed each given file.

        The result also says whether each file contains `text`.
        """
        traits: dict[str, dict[str, FileTraits]] = {name: {} for name in paths}
        with ExitStack() as stack:
            readers = {}
            for name in filter(paths.get, paths):
                with suppress(BackendError):
                    reader = stack.enter_context(self._own_data.open_reader(name))
                    reader.watch_writes(paths[name])
                    readers[name] = reader
            write()
            for name, reader in readers.items():
                with suppress(BackendError):
                    traits[name] = reader.examine(text)
        return traits

    def measure(self, files: Collection[KeptFile]) -> dict[KeptFile, int]:
        """Return the size of each given file that the application modifies without replacing it.

        Files that cannot be read are left out.
        """
        sizes = {}
        for file in (one for one in files if one.role.is_in_place):
            with suppress(BackendError), self._own_data.open_reader(file.container) as reader:
                status = reader.inspect([file.path])[file.path]
                sizes[file] = status.size if status else 0
        return sizes
