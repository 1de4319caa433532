"""Watch the running containers of an application, and try commands on them, without any fault."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.stores.roles import RoleMatch, store_in
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.callers.ports import await_servers
from straybit.targets.compose.callers.watch import PERIOD_S
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.programs import await_first_start
from straybit.targets.compose.copying.reach import require_copy
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.blanks import BLANK_KEYS
from straybit.targets.compose.description.description import (
    KEY,
    Description,
    S3Settings,
    description_as_written,
)
from straybit.targets.compose.description.reach import describe_reach
from straybit.targets.compose.disks.data_folders import list_unmounted
from straybit.targets.compose.drafting import s3_tryout
from straybit.targets.compose.drafting.backup_jobs import find_backup_jobs
from straybit.targets.compose.drafting.caller_tryout import CallerTryout
from straybit.targets.compose.drafting.data_survey import with_data_places
from straybit.targets.compose.drafting.disk_survey import DiskSurvey
from straybit.targets.compose.drafting.driver_tryout import DriverTryout, driven_services
from straybit.targets.compose.drafting.idle_services import find_idle_services
from straybit.targets.compose.drafting.neighbours import Neighbours
from straybit.targets.compose.drafting.recognition import (
    RETRY_INTERVAL_S,
    START_TIMEOUT_S,
    recognise_nodes,
)
from straybit.targets.compose.drafting.seen import (
    SeenApplication,
    SeenCluster,
    TriedEndpoint,
    TriedStore,
    calls_in,
    find_balancer,
    known_clusters,
)
from straybit.targets.compose.drafting.tryout import CommandTryout
from straybit.targets.compose.evidence.original_reader import read_original
from straybit.targets.compose.evidence.s3_endpoints import remove_bucket
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit.targets.compose.recording.side_doors import showing_addresses
from straybit.targets.compose.session import (
    ProxiedApplication,
    Say,
    behind_proxies,
    read_description,
)
from straybit.targets.compose.system.host import ComposeHost

WATCH_S = 5.0
"""How long the nodes of a store are watched once they work together, or `traffic` is sent."""
TRAFFIC_INTERVAL_S = 0.5


def watch_application(
    application: Application, say: Say, *, in_place: bool, may_pause: bool = False
) -> SeenApplication:
    """Watch a running application without any fault, and return what `init` needs to draft tests.

    This watches a copy, unless `in_place` is true or the description has `copy: false`. Raises
    BackendError, ProxyError and TargetError.
    """
    overrides = Description(copy=not in_place, may_pause=may_pause)
    description = read_description(application, overrides, say)
    is_described = application.description_file is not None
    if in_place:
        _require_agreement(application)
    require_copy(application, description)
    # Attaching would run the `reset` commands, and looking must not erase any data.
    harmless = Description(
        may_restart=description.may_restart,
        may_damage=description.may_damage,
        copy=description.copy,
        may_pause=description.may_pause,
        may_call=description.may_call,
    )
    if description.copy and description.may_call:
        say(describe_reach(description.may_call))
    with (
        ThreadPoolExecutor(1) as background,
        closing(CopyStarters()) as copies,
        behind_proxies(
            application,
            harmless,
            lambda _: "",
            say=say,
            show_progress=say,
            names_replicas=True,
            is_draft=True,
            copies=copies if description.copy else None,
        ) as session,
    ):
        services = session.services
        host = ComposeHost(services, session.proxies.server, seed=0)
        with closing(host.s3_endpoints), showing_addresses(services, say):
            try:
                seen = _Watch(session, host, description, say, is_described=is_described).run()
            finally:
                remove_bucket(host.s3_endpoints, say, session.may_keep_data)
        # The original is read last, and in place only once no container is replaced any more.
        reading = background.submit(read_original, application) if services.copy else None
        if services.copy is not None:
            gaps = [*services.copy.describe_limits(), *seen.gaps]
            seen = replace(seen, idle_services=list(find_idle_services(services.copy)))
            seen = replace(seen, gaps=gaps, risks=services.copy.risks)
    original = reading.result() if reading else read_original(application)
    return _with_files(replace(seen, original=original), application)


def _require_agreement(application: Application) -> None:
    """Raise TargetError if `init --in-place` contradicts a description that asks for a copy."""
    has_key = "copy" in (application.model.get(KEY) or ())
    is_decided = has_key or application.description_file is not None
    if is_decided and description_as_written(application.model).copy:
        raise TargetError("--in-place contradicts the description. Write `copy: false` in it.")


def _with_files(seen: SeenApplication, application: Application) -> SeenApplication:
    """Add to the findings of `init` the backup jobs and Docker images that the compose files name.

    This runs none of the backup commands.
    """
    model = application.model
    backed_up = list((model.get(KEY) or {}).get("backups") or ())
    with suppress(EngineError):  # a service with a profile may need a file that is missing
        model = application.model_with_profiles()
    pulled = {name: one for name, one in model["services"].items() if "build" not in one}
    images = {name: one["image"] for name, one in pulled.items() if "image" in one}
    jobs = find_backup_jobs(model)
    return replace(seen, backed_up=backed_up, backup_jobs=jobs, written_images=images)


class _Watch:
    """Watches an application for `init`, and tries commands, drivers and web pages on it."""

    def __init__(
        self,
        session: ProxiedApplication,
        host: ComposeHost,
        description: Description,
        say: Say,
        *,
        is_described: bool,
    ) -> None:
        self._session = session
        self._services = services = session.services
        self._host = host
        self._description = description
        self._say = say
        starts = (services.details[name].state.started_unix for name in services.names)
        self._first_start_unix = min(starts, default=0.0)
        say("Looking for programs that straybit knows.")
        await_first_start(services.application, say)  # a script may only now have begun a server
        self._matches: dict[str, RoleMatch] = {}
        self._drivers = DriverTryout(
            services, self._matches, say, may_keep_data=session.may_keep_data
        )
        self._disks = session.open_disks(self._drivers.save_points)
        attachment = services.proxies
        self._neighbours = (
            Neighbours(services, attachment) if isinstance(attachment, Attachment) else None
        )
        self._silent: set[str] = set()
        """The servers that have called nobody while they were watched."""
        self._drafts_stores = not (description.stores or is_described)
        self._drafts_callers = not (description.callers or is_described)

    def run(self) -> SeenApplication:
        start_s = self._await_start()
        with closing(self._drivers), self._session.prepared(self._description.commands["prepare"]):
            return replace(self._look(), start_s=start_s)

    def _await_start(self) -> float:
        """Wait until a copy's servers listen on their ports; return the seconds its start took."""
        services = self._services
        if services.copy is None:
            return 0.0
        were_silent = await_servers(services, 0.0)
        if were_silent and not await_servers(services, START_TIMEOUT_S):
            return LIVE.now() - min(map(services.started_at, services.names))
        return services.copy.start_s

    def _try_nodes(self) -> set[str]:
        """Recognise the containers that run known stores, and try to write to those stores.

        Return the nodes whose server has only started during this attempt.
        """
        began = LIVE.now()
        nodes = recognise_nodes(self._services)
        servers = self._servers()
        self._matches.update({service_of(name): node.match for name, node in nodes.items()})
        self._tryout = CommandTryout(self._services, nodes, self._description)
        self._announce_writes()
        self._tryout.try_data()
        self._await_stores()
        self._watch_traffic(since=began)
        self._services.list_processes()
        return self._servers() - servers

    def _servers(self) -> set[str]:
        return {name for name, lines in self._services.processes.items() if store_in(lines)}

    def _look(self) -> SeenApplication:
        if late := self._try_nodes():
            self._say(f"Looking again, because {', '.join(sorted(late))} started late.")
            self._try_nodes()
        s3 = self._try_s3()
        self._host.learn_links()
        links = self._links()
        messages = self._host.links.seen_messages()
        known = known_clusters(self._matches, links)
        for cluster in known:
            self._tryout.try_cluster(cluster)
        neighbours = self._neighbours
        stores = self._try_stores(known)
        if neighbours and self._drafts_stores:
            stores = [self._drivers.try_proxies(store, neighbours) for store in stores]
        seen = SeenApplication(
            description=self._description,
            services=list(self._services.application.model["services"]),
            images=self._images(),
            nodes=list(map(self._host.node_of, self._services.names)),
            links=links,
            messages=messages,
            known=known,
            commands=self._tryout.results(),
            stores=stores,
            s3=s3,
            ports={name: neighbours.ports_of(name) for name in self._images()}
            if neighbours
            else None,
            with_policy=self._with_policy(),
        )
        if neighbours:
            seen = self._with_callers(seen, neighbours)
        self._host.proxy.reset()
        self._services.list_processes()
        seen = replace(
            seen,
            with_healthcheck=self._with_healthcheck(),
            unkillable=self._unkillable(),
            processes=self._services.processes,
            failed=self._services.failed_early,
        )
        return self._with_data(seen)

    def _with_data(self, seen: SeenApplication) -> SeenApplication:
        """Add to the findings of `init` where the data is kept, and which folders lack a volume.

        The stores' folders are listed in the background, which is safe since the search for other
        data replaces no store's container.
        """
        services = self._services
        stores = sorted(filter(services.known_store, services.names))
        with ThreadPoolExecutor(1) as background:
            listing = background.submit(
                list_unmounted, services, stores, self._drivers.save_points()
            )
            seen = self._survey_data(seen)
        folders = [(name, one.path) for name, own in listing.result().items() for one in own]
        return replace(seen, unmounted=folders)

    def _survey_data(self, seen: SeenApplication) -> SeenApplication:
        if self._disks is None:
            return seen
        self._say("Looking for the application's data.")
        shown = self._tryout.shown | self._drivers.shown
        survey = DiskSurvey(
            self._host, self._disks, ids=shown.values(), since=self._first_start_unix, say=self._say
        )
        seen = survey.add_to(seen)
        return with_data_places(seen, self._host, self._disks)  # this replaces containers

    def _announce_writes(self) -> None:
        by_store = defaultdict(list)
        for service, match in self._matches.items():
            by_store[match.store.name, match.store.writes].append(service)
        for (store, writes), names in by_store.items():
            self._say(f"Found {store} in {', '.join(sorted(names))}.")
            if writes:
                self._say(f"  Trying its commands. They write {writes}; nothing removes that.")
        if self._description.stores or (
            self._drafts_stores and driven_services(self._matches, self._matches)
        ):
            self._say(
                "Logging in to each store, to write a few keys or messages and remove them again."
            )
        if self._services.in_services(self._description.write):
            self._say("Storing a few ids with your own `write`.")
        if self._description.commands["traffic"]:
            self._say("Running your own `traffic`, to see its messages.")

    def _watch_traffic(self, *, since: float) -> None:
        """Run the `traffic` commands, and wait until the proxies have recorded enough traffic.

        The proxies have recorded since attaching, so the time that `init` has spent on trying other
        commands counts, too.
        """
        nodes = Counter(
            store.name for store in map(self._services.known_store, self._services.names) if store
        )
        has_peers = any(count > 1 for count in nodes.values())
        min_s = WATCH_S if has_peers or self._tryout.has_traffic else 0.0
        deadline = max(since + PERIOD_S, LIVE.now() + min_s)
        self._say("Watching for a few seconds, then sending `GET /` to each published port.")
        self._tryout.send_traffic()
        while (left_s := deadline - LIVE.now()) > 0:
            LIVE.pause(min(left_s, TRAFFIC_INTERVAL_S))
            self._tryout.send_traffic()
        self._services.forget_finished()
        if self._neighbours:
            self._silent = self._neighbours.find_silent_servers()
        for service in sorted(self._matches.keys() - self._images().keys()):
            raise TargetError(
                f"{service} has exited without any fault. If attaching has disturbed its start, "
                "give it a `healthcheck`, which straybit waits for."
            )

    def _images(self) -> dict[str, str]:
        services = self._services
        return {service_of(name): services.details[name].image for name in sorted(services.names)}

    def _links(self) -> dict[str, str]:
        running = {TEST, *self._images()}
        used = self._host.used_links().items()
        return {link: wire for link, wire in used if running.issuperset(link_ends(link))}

    # -- drivers -----------------------------------------------------------------------------------

    def _await_stores(self) -> None:
        """Write with each store's driver until all its nodes show the new data.

        This makes sure that the nodes have connected to each other. Only then does their traffic
        show which of them form one store.
        """
        by_kind = defaultdict(list)
        for service in driven_services(self._matches, self._matches) if self._drafts_stores else ():
            by_kind[self._matches[service].store.kind].append(service)
        for names in by_kind.values():
            self._drivers.try_data(names)
        for name, own in self._description.stores.items():
            self._drivers.try_data(own.nodes, (name, own))

    def _try_stores(self, clusters: Sequence[SeenCluster]) -> list[TriedStore]:
        if not self._drafts_stores:
            own = self._description.stores.items()
            return [self._drivers.try_cluster(store.nodes, (name, store)) for name, store in own]
        by_cluster = (driven_services(self._matches, cluster.services) for cluster in clusters)
        return [self._drivers.try_cluster(names) for names in by_cluster if names]

    # -- the other services ------------------------------------------------------------------------

    def _with_callers(self, seen: SeenApplication, neighbours: Neighbours) -> SeenApplication:
        """Add to the findings of `init` how to probe each caller, to tell whether it works.

        A service for which the user has written commands counts as a node and gets no probes,
        unless it uses a store.
        """
        description = self._description
        working = [store for store in seen.stores if not store.error]
        nodes = {service for cluster in seen.clusters for service in cluster.services}
        nodes.update(seen.s3, description.driven, *description.groups.values())
        for store in seen.stores:
            nodes.update(store.fronts, store.settings.proxies)
        of_nodes = (description.healthy, description.read, description.get, description.state)
        described = set[str]().union(*of_nodes)
        nodes.update(
            [
                name
                for name in described
                if name in seen.images and not neighbours.may_call(name, nodes)
            ]
        )

        callers = {}
        if self._drafts_callers and (
            names := [one for one in neighbours.names if one not in nodes]
        ):
            links = self._host.links
            tryout = CallerTryout(neighbours, names, working, links=links, say=self._say)
            callers = tryout.run(silent=self._silent)
        return replace(seen, callers=callers, callees={link.callee for link in neighbours.links()})

    def _with_policy(self) -> set[str]:
        details = self._services.details
        policies = {name: details[name].host_config.restart_policy for name in self._services.names}
        return {service_of(name) for name, policy in policies.items() if policy.is_set}

    # -- S3 ----------------------------------------------------------------------------------------

    def _try_s3(self) -> dict[str, TriedEndpoint]:
        endpoints = self._host.s3_endpoints
        tried = {}
        for service, settings in (self._description.s3 or self._find_s3()).items():
            candidates = [settings]
            if (settings.access_key, settings.secret_key) == BLANK_KEYS:
                behind = [callee for caller, callee in calls_in(self._links()) if caller == service]
                names = [name for name in (service, *behind) if name in self._matches]
                servers = {name: self._matches[name] for name in names}
                candidates = list(s3_tryout.with_known_keys(self._services, settings, servers))
            if candidates:
                self._say(f"Uploading through {service}, to the new bucket {endpoints.bucket}.")
            tried[service] = s3_tryout.try_keys(
                self._services, endpoints, service=service, blank=settings, candidates=candidates
            )
        return tried

    def _find_s3(self) -> dict[str, S3Settings]:
        """Return the S3 settings of each service that answers requests as an S3 server does.

        If a load balancer is in front of those services, return only that one.
        """
        ask_quietly = partial(self._ask_ports, lambda _: None)
        if any(match.store.s3_keys is not None for match in self._matches.values()):
            LIVE.wait_until(lambda: bool(ask_quietly()), START_TIMEOUT_S, every_s=RETRY_INTERVAL_S)
            found = self._ask_ports(self._say)
        else:
            found = ask_quietly()  # nobody expects S3 of these services
        balancer = find_balancer(found, self._links(), self._images())
        return {balancer: found[balancer]} if balancer else found

    def _ask_ports(self, say: Say) -> dict[str, S3Settings]:
        found = {}
        for service in self._images():
            match = self._matches.get(service)
            if match and match.store.s3_keys is None:
                continue  # it might log the request as an attack
            if settings := s3_tryout.find_s3_port(self._services, service, say):
                found[service] = settings
        return found

    # -- what tests need ---------------------------------------------------------------------------

    def _with_healthcheck(self) -> list[str]:
        health = ContainerHealth(self._services)
        checked = filter(health.has_command, self._images())
        return [name for name in checked if not health.failure_of(name)]

    def _unkillable(self) -> dict[str, str]:
        reasons = {}
        for service in self._images():
            if refusal := self._services.stop_refusal(service):
                reasons[service] = f"{refusal.reason}. {refusal.advice}"
        return reasons
