"""Watch the SQL requests that the application in a copy sends to a store."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.history.own_data import ApplicationActivity, Wipe
from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import Edits
from straybit.stores.own_data.reading import Reading
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.trial_links import ComposeLinks
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import owner_of
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit.targets.compose.own_data.statements import SeenWipe, StatementLog
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.store_drivers.starts import find_started


class StoreTraffic:
    """Collects the application's SQL requests to one store, for as long as a copy runs.

    Methods raise ProxyError.
    """

    def __init__(self, services: ComposeServices, links: ComposeLinks, store: DrivenStore) -> None:
        self.services = services
        self.store = store
        self.log = StatementLog()
        self._links = links
        self._servers = {*store.settings.nodes, *store.settings.proxies}
        self._next_event = 0
        self.wipes_of_starts: set[SeenWipe] = set()
        """The SQL statements with which services emptied tables when a trial started them."""

    def _is_own(self, link: str) -> bool:
        caller, callee = link_ends(link)
        return callee in self._servers and caller not in (TEST, *self.store.settings.nodes)

    def record(self) -> None:
        """Start recording the traffic from all services to a store.

        That includes one-off jobs such as migrations, in case they run again.
        """
        services = self.services
        if not isinstance(proxies := services.proxies, Attachment):
            return
        jobs = set(services.copy.with_jobs if services.copy else ()).difference(services.names)
        proxies.reserve_links(jobs)
        for link in filter(self._is_own, self._links.server.proxies()):
            self._links.observe(link)

    def read(self) -> None:
        """Fetch a store's new SQL requests from the proxies, and add them to the earlier ones."""
        events = self._links.server.traffic(self._next_event).passages
        if events:
            if 0 < self._next_event < events[0].seq:
                self.log.blind_at["the proxies could not record all requests"] = events[0].t
            self._next_event = events[-1].seq + 1
        self.log.add(event for event in events if self._is_own(event.proxy))

    def find_other_ways(self, since_unix: float) -> Iterator[str]:
        """Yield the reasons why some requests to a store may have bypassed straybit's proxies."""
        services, own = self.services, self.store.containers
        if not isinstance(proxies := services.proxies, Attachment):
            yield "it cannot read the requests on this engine"
            return
        volumes = {volume for name in own for volume in services.details[name].volumes}
        for name in (name for name in services.names if service_of(name) not in self._servers):
            if owner_of(services.application.model, service_of(name)) in self._servers:
                yield f"{name} shares the network of the store"
            if volumes.intersection(services.details[name].volumes):
                yield f"{name} may use the socket of the store"
        for sidecar in proxies.sidecars:
            is_new = sidecar.started_at > since_unix
            if sidecar.service in self._servers and sidecar.was_late and is_new:
                yield f"{sidecar.service} took connections before straybit's proxy was back"
        for link in proxies.direct():
            if link.callee in self._servers and link.caller != TEST:
                yield f"a connection of {link.caller} is older than straybit's proxy"


class StoreWitness:
    """Tells which SQL requests the application has sent to one store during a trial.

    Create it just before the trial. It implements `Witness`. Raises ProxyError and BackendError.
    """

    def __init__(self, traffic: StoreTraffic) -> None:
        traffic.record()
        traffic.read()
        self._traffic = traffic
        self._log = traffic.log
        self._originals: dict[str, Reading] = {}
        self._began = LIVE.now()
        self._began_unix = traffic.services.clock.unix_now()
        self._started: tuple[str, ...] = ()
        counts = Counter(
            wipe._replace(at=0) for wipe in set(self._log.wipes) - traffic.wipes_of_starts
        )
        self._routine = [wipe for wipe, count in counts.items() if count > 1]

    def look(self) -> ApplicationActivity:
        """Return which services have started during a trial, after fetching the latest SQL traffic.

        Such a service may have emptied tables at its start. The result also says why some requests
        to the store may have gone unseen.
        """
        self._traffic.read()
        self._started = find_started(self._traffic.services, self._began_unix)
        self._traffic.wipes_of_starts.update(filter(self._is_of_start, self._log.wipes))
        reasons = [reason for reason, at in self._log.blind_at.items() if at >= self._began]
        reasons += self._traffic.find_other_ways(self._began_unix)
        return ApplicationActivity(started=self._started, why_unread=next(iter(reasons), ""))

    def _is_of_start(self, wipe: SeenWipe) -> bool:
        return wipe.at >= self._began and wipe.caller in self._started

    def find_wipe(self, dataset: Dataset) -> Wipe | None:
        """Return the SQL statement with which a service emptied a table at its start, if any.

        The first one counts, since a connection pooler only passes it on.
        """
        for wipe in () if self.is_wiped_routinely(dataset) else self._log.wipes:
            if self._is_of_start(wipe) and wipe.hits(dataset):
                return Wipe(wipe.caller, f"{wipe.verb} {wipe.name}")
        return None

    def is_wiped_routinely(self, dataset: Dataset) -> bool:
        """Return whether the application also empties a table routinely, not only at a start."""
        return any(wipe.hits(dataset) for wipe in self._routine)

    def may_change(self, dataset: Dataset) -> bool:
        """Return whether the application has sent SQL that deletes or updates a table's rows."""
        return self._log.may_change(dataset)

    def find_edits(self, dataset: Dataset) -> Edits:
        """Return how the application's SQL requests that name a table may have changed its rows."""
        return self._log.find_edits(dataset)

    def find_any_edits(self) -> Edits:
        """Return how a trial's SQL requests may have changed rows, such as by deleting them.

        The result applies to every table, since a request may also change tables that it does not
        name.
        """
        return self._log.find_any_edits(self._began)

    def read_original(self, dataset: Dataset) -> Reading:
        """Return a sample of a table's rows from the original application, read once per trial."""
        if dataset.name not in self._originals:
            self._originals[dataset.name] = Reading()
            with suppress(BackendError):
                self._originals[dataset.name] = self._traffic.store.read_in_original(dataset)
        return self._originals[dataset.name]
