"""The writes that go through the application of one copy, from one trial to the next."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.causes.records import Advice
from straybit.causes.wording import in_store
from straybit.causes.writes import job_redelivered_late
from straybit.chaos.checkers.data.catalog import check_data
from straybit.chaos.checkers.dependents import stores_work_since
from straybit.chaos.checkers.ledger import LedgerFindings, check_ledger, fault_began_at, store_logs
from straybit.chaos.checkers.stores import nodes_of
from straybit.chaos.durations import format_duration
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.own_data import Place
from straybit.chaos.history.records import TrialHistory, WriteTrace
from straybit.chaos.workload.connections.backlog import Backlog
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.application import ApplicationSurvey
from straybit.chaos.workload.values import prefix_of, value_of
from straybit.targets.announce import announce
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.evidence.advised_edits import AdvisedEdits
from straybit.targets.compose.evidence.recent_logs import quote_repeated_error
from straybit.targets.compose.own_data.census import Census
from straybit.targets.compose.writes.causes import LostWrites
from straybit.targets.compose.writes.tracker import IdTracker
from straybit.targets.compose.writes.way import (
    FileRole,
    KeptFile,
    Way,
    find_changed,
    find_kept_files,
    find_new_folders,
    without_logs,
)
from straybit_faults.client import ProxyError
from straybit_faults.disk.private.protocol import FileLoss

NO_WRITES = "What your application acknowledges: use it once with `straybit record`."


class ApplicationWrites:
    """Learns where an application stores what is written through it, and explains any lost writes.

    It keeps a `Way` for each workload that writes through the application.
    """

    def __init__(self, services: ComposeServices, tracker: IdTracker, edits: AdvisedEdits) -> None:
        self._services = services
        self._tracker = tracker
        self._edits = edits
        self._ways: dict[str, Way] = {}
        self._listed: set[str] = set()
        """The names of the stores whose `read` lists all written ids at once."""
        self._began = 0.0
        self._sizes: Mapping[KeptFile, int] = {}
        self.losses: dict[str, Sequence[FileLoss]] = {}
        """The file changes that the current trial's power failure has lost, by container."""

    # -- without a fault ---------------------------------------------------------------------------

    def learn(self, store: Store) -> None:
        """Write through the application without a fault, and learn where it stores the data.

        `store` is the application as the workload sees it. Raises TargetError and BackendError.
        """
        tracker = self._tracker
        survey = ApplicationSurvey(store, LIVE)
        before = tracker.take_censuses()
        tracker.record(between_services=True)
        backlog = survey.conclude(survey.measure_delay())
        oldest = survey.keys.acknowledged[0]
        hops, _ = tracker.read_hops()
        links = tracker.read_carrying_links()

        files = list(self._find_files(survey, before))
        by_key = tracker.find_holders(files)
        finished = survey.keys.acknowledged[:-1]  # a worker may yet acknowledge the last
        holders = {holder for key in finished for holder in by_key.get(key, ())}
        if not (holders or backlog.has_workers):  # of several edits, only the last is anywhere
            holders = by_key.get(survey.keys.acknowledged[-1], set())
        used = {holder.store for holder in holders}
        files = [one for one in files if one.role is not FileRole.SQLITE or one.path in used]
        files = without_logs(files, has_holders=bool(holders))
        way = Way(hops=hops.get(oldest, ()), links=links, holders=holders, files=files)

        backlog.queue = way.delivery.store if way.delivery else ""
        backlog.names_files = way.names_files and not backlog.delay_s
        backlog.find_held = partial(self._find_held, way)
        if store.name not in self._ways:
            announce(_describe(store.name, way, backlog))
        self._ways[store.name] = way
        if not store.path.reads_singly:
            self._listed.add(store.name)

    def _find_files(
        self, survey: ApplicationSurvey, before: Mapping[str, Census]
    ) -> Iterator[KeptFile]:
        """Yield the files and folders in which the application has stored straybit's test writes.

        This makes one more write, to see whether each changed file is appended to, edited or
        replaced.
        """
        tracker, keys = self._tracker, survey.keys
        after = {name: one for name, one in tracker.take_censuses().items() if name in before}
        for name, census in after.items():
            yield from find_new_folders(name, before[name], census, len(keys.acknowledged))
            for path in census.databases:
                yield KeptFile(name, path, FileRole.SQLITE, census.place_of(path))

        changed = {name: find_changed(before[name], census) for name, census in after.items()}
        for name, census in after.items():  # the first write may have created it
            new = census.files.keys() - before[name].files.keys()
            changed[name] += sorted(new) if len(new) < len(keys.acknowledged) / 2 else ()
        if any(changed.values()):
            traits = tracker.examine(changed, survey.measure_delay, prefix_of(keys.run))
            for name, census in after.items():
                yield from find_kept_files(name, census, traits[name])

    def describe_gaps(self) -> list[str]:
        """Return a warning if the application's own data is tested, but nothing writes to it."""
        return [NO_WRITES] if self._services.description.own_data and not self._ways else []

    @property
    def links(self) -> set[tuple[str, str]]:
        """The caller and the callee of each link that a write through the application uses.

        Reading the write back counts, too.
        """
        return {link for way in self._ways.values() for link in way.links}

    def why_unwritten(self, service: str) -> str:
        """Return a message if no write through the application reaches a service's volumes.

        Otherwise, return an empty string.
        """
        details = self._services.details
        for file in (one for way in self._ways.values() for one in way.files):
            mounts = (
                one for one in details[file.container].mounts if _is_below(file, one.destination)
            )
            volumes = {mount.name for mount in mounts if file.place is not Place.TMPFS}
            if any(
                volumes & set(details[name].volumes) for name in self._services.replicas_of(service)
            ):
                return ""
        return f"no write through the application changes a file in a volume of {service}"

    # -- in a trial --------------------------------------------------------------------------------

    def begin_trial(self) -> None:
        """As a trial begins, start recording the traffic that carries the application's writes.

        Also note the sizes of the files that store them, to tell later whether one has shrunk.
        Raises BackendError and ProxyError.
        """
        self.losses = {}
        self._began = LIVE.now()
        if self._ways:
            self._tracker.record()
            self._sizes = self._tracker.measure(self._files)

    @property
    def _files(self) -> list[KeptFile]:
        return [file for way in self._ways.values() for file in way.files]

    def matters(self, container: str, path: str) -> bool:
        """Return whether the application is known to store its writes in a container's file."""
        return any(one.container == container and one.covers(path) for one in self._files)

    def _find_held(self, way: Way, keys: Collection[str]) -> dict[str, str]:
        """Return a message for each write that still waits in the application, as in a job queue.

        A write is waiting if its id is in a table or a queue where finished writes do not stay.
        """
        held = {}
        with suppress(BackendError):
            holders = self._tracker.find_holders(way.files)
            for key in keys:
                for holder in sorted(holders.get(key, set()).difference(way.holders))[:1]:
                    held[key] = f"{holder} still holds them"
        return held

    # -- after a failure ---------------------------------------------------------------------------

    def trace(self, history: TrialHistory) -> WriteTrace:
        """Diagnose where the application lost a trial's writes, such as in a queue or in a file."""
        by_store = {}
        for log in store_logs(history):
            ledger = check_ledger(log)
            if log.layout.name in self._ways and (ledger.lost or ledger.unverified or ledger.late):
                is_blind = bool(log.layout.why_blind)
                with suppress(BackendError, ProxyError):  # advice changes no verdict
                    if advice := tuple(self._explain(ledger, history, is_blind=is_blind)):
                        by_store[log.layout.name] = advice
        return WriteTrace(advice=by_store, repeated_error=self._quote_error(history))

    def _explain(
        self, ledger: LedgerFindings, history: TrialHistory, *, is_blind: bool
    ) -> Iterator[Advice]:
        store = ledger.store if len(self._ways) > 1 else ""
        if is_blind:
            yield "If the fault has ended a session, let `write` and `read` log in each time."
        elif not (ledger.lost or ledger.unverified):
            yield job_redelivered_late(uses_celery=self._has_celery_worker(ledger.store))
        elif cause := self._collect_evidence(ledger, history).diagnose():
            if cause.remedy:
                yield replace(cause, store=store)
            else:
                yield f"Lost{in_store(store)}: {cause.evidence}"

    def _has_celery_worker(self, store: str) -> bool:
        """Return whether the worker that processes an application's writes runs Celery."""
        delivery = self._ways[store].delivery
        return delivery is not None and self._services.runs(delivery.service, "celeryd?")

    def _quote_error(self, history: TrialHistory) -> str:
        """Quote an error that the application keeps logging after a fault, or return "" if none."""
        if not self._ways or history.reverted is None:
            return ""
        with suppress(BackendError):
            names, fault_at = self._tracker.containers, fault_began_at(history)
            return quote_repeated_error(
                self._services, names, fault_at, since=stores_work_since(history)
            )
        return ""

    def _find_files_with(self, key: str, way: Way) -> list[KeptFile]:
        files = [one for one in way.files if one.role not in (FileRole.FOLDER, FileRole.SQLITE)]
        paths = defaultdict(list)
        for file in files:
            paths[file.container].append(file.path)
        traits = self._tracker.examine(paths, lambda: None, value_of(key).decode())
        found = ((file, traits[file.container].get(file.path)) for file in files)
        return [file for file, own in found if own and own.has_text]

    def _collect_evidence(self, ledger: LedgerFindings, history: TrialHistory) -> LostWrites:
        tracker, way = self._tracker, self._ways[ledger.store]
        hops, is_complete = tracker.read_hops()
        sizes = tracker.measure(way.files)
        harmed = (
            layout for data in check_data(history) for layout, _ in data.find_risks_by_store()
        )
        outages = (period for period in history.periods if period.is_outage)
        # The way of an older write was not recorded.
        recent = [write for write in ledger.lost if write.began >= self._began]
        keys = [write.key for write in recent or ledger.lost or ledger.unverified]
        return LostWrites(
            keys=keys,
            way=way,
            stopped={service_of(node) for period in outages for node in period.services},
            hops=hops if is_complete and recent else None,
            holders=tracker.find_holders(way.files),
            losses=self.losses,
            shrunk=[file for file, size in sizes.items() if size < self._sizes.get(file, 0)],
            files_with_last=self._find_files_with(keys[-1], way),
            has_lost_old=any(write.stage is TrialStage.BASELINE for write in ledger.lost),
            had_full_disk=any(period.kind == "FullDisk" for period in history.periods),
            harmed_stores={
                service_of(name) for one in harmed for name in (one.name, *nodes_of(one))
            },
            is_unreadable=not ledger.lost,
            reads_all=ledger.store in self._listed,
            uses_celery=self._has_celery_worker(ledger.store),
            suggest_volumes=self._edits.suggest_volumes,
        )


def _is_below(file: KeptFile, point: str) -> bool:
    return f"{file.path}/".startswith(point.rstrip("/") + "/")


def _describe(name: str, way: Way, backlog: Backlog) -> str:
    sentence = f"A write to {name} goes {way.describe() or 'where straybit cannot see it'}."
    if not backlog.delay_s:
        return sentence
    delay = format_duration(backlog.delay_s)
    return f"{sentence} It shows after {delay}, and the workers finish {backlog.rate:.2g} a second."
