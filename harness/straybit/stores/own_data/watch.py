"""Read the user's data in one store before a trial, and again after it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from straybit.backends.clock import LIVE
from straybit.chaos.history.own_data import (
    ApplicationActivity,
    DatasetChange,
    ObjectCheck,
    OwnDataCheck,
)
from straybit.chaos.history.survey import Dataset, StoreSurvey
from straybit.chaos.workload.connections.pool import Connect
from straybit.stores.node import StoreRun
from straybit.stores.own_data.comparison import Comparison, prefer_original
from straybit.stores.own_data.contents import Edits, Sample
from straybit.stores.own_data.explanation import Explainer, count_during_trial
from straybit.stores.own_data.habits import REST_S, Habits
from straybit.stores.own_data.object_watch import ObjectWatch
from straybit.stores.own_data.readers import Readers
from straybit.stores.own_data.reading import Reading
from straybit.stores.own_data.volatile import Outage, VolatileData, would_be_lost
from straybit.stores.own_data.witness import Witness
from straybit.stores.surveyor import MAX_DATASETS
from straybit.waiting import waiting_for

MAX_ITEMS = 5_000
"""The size of a dataset's sample."""
MAX_ITEMS_OF_STORE = 20_000
"""With many datasets, each gets an equal share of these."""
FEW_ITEMS = 50
"""The size of a sample if the usual one takes too long."""
FIRST_READ_S = 10.0
"""After this time, no further dataset is begun. The weakest come first."""
SUMMARY_S = 120.0
"""How long the large datasets of a store may take together. The others only have their samples."""
LATER_SUMMARY_S = 300.0
"""The limit for each after a trial, when the server's cache is cold."""

_UNREAD_REQUESTS = "it does not read the requests to this store"


@dataclass
class StoreMemory:
    """What the watches of one store pass on from trial to trial, by the names of datasets."""

    habits: dict[str, Habits] = field(default_factory=lambda: defaultdict(Habits))
    too_large: set[str] = field(default_factory=set)


@dataclass(kw_only=True)
class _Watched:
    comparison: Comparison
    sample: Sample
    explainer: Explainer
    edits: dict[str, Edits] = field(default_factory=dict)
    """What each node had counted before the trial."""

    @property
    def dataset(self) -> Dataset:
        return self.comparison.dataset

    def read(self, readers: Readers) -> Reading:
        """Read as much as before the trial."""
        reading = readers.read(self.dataset, self.sample)
        if all(copy.buckets is None for copy in self.comparison.before.copies):
            return reading
        with waiting_for(f"all of your {self.dataset.kind} {self.dataset.name} to be compared"):
            return readers.summarize(self.dataset, self.sample, reading, timeout_s=LATER_SUMMARY_S)


def read_volatile(survey: StoreSurvey, connect: Connect) -> VolatileData:
    """Read a few items of each such dataset in a survey."""
    datasets = [dataset for dataset in survey.datasets if dataset.volatility]
    with closing(Readers(list(survey.nodes), connect)) as readers:
        readings = [(one, readers.read(one, Sample(FEW_ITEMS))) for one in datasets]
    other = [dataset for dataset in survey.datasets if not dataset.volatility]
    return VolatileData(readings, other, survey.why_no_datasets)


def read_samples(survey: StoreSurvey, connect: Connect) -> list[Reading]:
    """Read a sample of each dataset in a survey."""
    with closing(Readers(list(survey.nodes), connect)) as readers:
        return [readers.read(dataset, Sample(MAX_ITEMS)) for dataset in survey.datasets]


def read_few(dataset: Dataset, nodes: Sequence[str], connect: Connect) -> Reading:
    """Read a few items of any dataset."""
    with closing(Readers(nodes, connect)) as readers:
        return readers.read(dataset, Sample(FEW_ITEMS))


class OwnDataWatch:
    """Reads the datasets of a survey at once. See `DataWatch`.

    `find_writer` returns who else can write to the store, or an empty string.
    A copy has lost the `inherited` data already. That counts if a trial would have lost it.
    `find_started` returns the services of the application that have started since it was made.
    With a `witness`, the driver is a `TableReader`, and the application's requests are read.
    `objects` and `not_compared` are for a restore; see `OwnDataCheck`.
    """

    def __init__(
        self,
        survey: StoreSurvey,
        run: StoreRun[Any],
        *,
        connect: Connect,
        item_noun: str,
        find_writer: Callable[[], str],
        find_started: Callable[[], tuple[str, ...]] = tuple,
        find_test_writer: Callable[[], str] = str,
        memory: StoreMemory | None = None,
        away: Collection[str] = (),
        inherited: Sequence[tuple[Dataset, Reading]] = (),
        last_outage: Callable[[str], Outage | None] = lambda _: None,
        witness: Witness | None = None,
        objects: ObjectWatch | None = None,
        not_compared: str = "",
    ) -> None:
        self._objects = objects
        self._not_compared = not_compared
        self._awaits_restore = False
        self._witness = witness
        self._inherited = inherited
        self._last_outage = last_outage
        self._survey = survey
        self._run = run
        self._connect = connect
        self._item_noun = item_noun
        self._find_writer = find_writer
        self._find_started = find_started
        self._find_test_writer = find_test_writer
        self._memory = memory or StoreMemory()
        self._incarnations = {node.name: node.incarnation() for node in run.nodes}
        self._watched: list[_Watched] = []
        self._changes: dict[str, DatasetChange] = {}
        self._omissions = list(_describe_unlisted(survey))
        self._is_incomplete = survey.has_more_datasets
        self._other_writer = find_writer()
        with closing(self._open(away)) as readers:
            self._read_first(readers)
            self._read_again(readers)
            self._summarize(readers)
            for watched in self._watched:
                watched.edits = readers.count_edits(watched.dataset)

    def _open(self, away: Collection[str]) -> Readers:
        nodes = [node.name for node in self._run.nodes if node.name not in away]
        return Readers(nodes, self._connect)

    def _read_first(self, readers: Readers) -> None:
        datasets = self._survey.datasets
        deadline = LIVE.now() + FIRST_READ_S
        for index, dataset in enumerate(datasets):
            if LIVE.now() > deadline:
                self._is_incomplete = True
                self._omissions.append(
                    f"{len(datasets) - index} more would have taken over {FIRST_READ_S:g} s"
                )
                return
            sample = Sample(min(MAX_ITEMS, MAX_ITEMS_OF_STORE // len(datasets)))
            timeouts = readers.timeouts.total()
            reading = readers.read(dataset, sample)
            if readers.timeouts.total() > timeouts:
                sample = Sample(FEW_ITEMS, max_count=FEW_ITEMS)
                reading = readers.read(dataset, sample)
            if reading.holders or reading.errors or reading.unreached:
                explainer = Explainer(self._memory.habits[dataset.name], reading.at)
                comparison = Comparison(dataset, reading)
                self._watched.append(
                    _Watched(comparison=comparison, sample=sample, explainer=explainer)
                )

    def _read_again(self, readers: Readers) -> None:
        """Learn what changes without a fault. That also reveals a client that is no service."""
        for watched in self._watched:
            first = watched.comparison.before
            if not first.holders:
                continue
            LIVE.pause(max(0.0, first.at + REST_S - LIVE.now()))
            second = readers.read(watched.dataset, watched.sample)
            self._memory.habits[watched.dataset.name].add(first, second)
            if not _have_same_items(first, second):
                self._other_writer = self._other_writer or "a client that wrote before the trial"

    def _summarize(self, readers: Readers) -> None:
        """Add the buckets of each large dataset, the smallest first."""
        deadline = LIVE.now() + SUMMARY_S
        too_large = self._memory.too_large
        large = [one for one in self._watched if _has_samples(one.comparison.before)]
        for watched in sorted(large, key=lambda one: _count_items(one.comparison.before)):
            dataset, sampled = watched.dataset, watched.comparison.before
            timeout_s = deadline - LIVE.now()
            if timeout_s > 0 and dataset.name not in too_large:
                with waiting_for(f"all of your {dataset.kind} {dataset.name} to be read"):
                    whole = readers.summarize(dataset, watched.sample, sampled, timeout_s=timeout_s)
                if whole.holders == sampled.holders:
                    watched.comparison = Comparison(dataset, whole)
            if LIVE.now() >= deadline and watched.comparison.before is sampled:
                too_large.add(dataset.name)

    @property
    def store(self) -> str:
        """See `DataWatch`."""
        return self._survey.name

    def keep_resting(self) -> None:
        """See `DataWatch`."""
        with closing(self._open(())) as readers:
            readings = [watched.read(readers) for watched in self._watched]
        if self._objects is not None:
            self._objects.keep_resting()
        witness, self._witness = self._witness, None  # a restore's own requests explain nothing
        if witness is not None and witness.look().why_unread:
            witness = None
        self._awaits_restore = True
        remaining = []
        for watched, reading in zip(self._watched, readings, strict=True):
            if reading.holders or not reading.lacking:
                may_be_changed = witness.may_change(watched.dataset) if witness else None
                watched.comparison.keep_resting(reading, may_be_changed=may_be_changed)
                remaining.append(watched)
        self._watched = remaining

    def inspect_empty(self) -> int:
        """See `DataWatch`."""
        with closing(self._open(())) as readers:
            changes = [one.comparison.add_empty(one.read(readers)) for one in self._watched]
        return sum(change.has_loss for change in changes)

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """See `DataWatch`."""
        nodes = self._run.nodes
        restarted = [
            node.name for node in nodes if node.incarnation() != self._incarnations.get(node.name)
        ]
        other_writer = self._other_writer or self._find_writer()
        with closing(self._open(away)) as readers:
            chosen = [one for one in self._watched if only is None or one.dataset.name in only]
            changes = [_compare(one, readers, restarted, is_first=only is None) for one in chosen]
            activity = self._look_at_application()
            if any(change.was_written for change in changes):
                other_writer = other_writer or "a client that wrote during the trial"
            self._other_writer = other_writer
            for watched, change in zip(chosen, changes, strict=True):
                self._changes[watched.dataset.name] = self._explain(
                    watched, change, readers, restarted=restarted, activity=activity
                )
            self._compare_inherited(readers, restarted)
        return OwnDataCheck(
            store=self._survey.name,
            item=self._item_noun,
            changes=tuple(self._changes.values()),
            omissions=tuple(self._omissions),
            is_incomplete=self._is_incomplete,
            other_writer=other_writer,
            test_writer=self._find_test_writer(),
            has_restarted=bool(restarted),
            away=tuple(node.name for node in nodes if node.name in away),
            application=activity,
            objects=self._compare_objects(),
            not_compared=self._not_compared if self._awaits_restore else "",
        )

    def _look_at_application(self) -> ApplicationActivity:
        if self._witness is not None:
            return self._witness.look()
        return ApplicationActivity(started=self._find_started(), why_unread=_UNREAD_REQUESTS)

    def _explain(
        self,
        watched: _Watched,
        change: DatasetChange,
        readers: Readers,
        *,
        restarted: Collection[str],
        activity: ApplicationActivity,
    ) -> DatasetChange:
        dataset = watched.dataset
        requested = Edits()
        if (witness := self._witness) is not None:
            change = _with_wipe(change, witness)
            if activity.started:
                change = _with_original(change, witness, readers)
            requested = witness.find_edits(dataset)
            # Without a restart, the server's counts have what a foreign key or a trigger has done.
            if restarted and change.has_loss and readers.has_hidden_writer(dataset):
                requested = requested.plus(witness.find_any_edits())

        counted = None
        is_telling = bool(self._other_writer) or not readers.counts_own_edits
        if change.has_loss and is_telling and (now := readers.count_edits(dataset)):
            counted = count_during_trial(watched.edits, now, restarted=restarted)
            if counted.wipes:  # a few deletions beside it must not excuse a wipe at a start
                counted = Edits() if activity.started else Edits(consumed=change.lost)
        return watched.explainer.explain(change, requested=requested, counted=counted)

    def _compare_objects(self) -> ObjectCheck | None:
        if self._objects is None or not self._awaits_restore:
            return None
        gone = {name for name, change in self._changes.items() if change.is_gone}
        return self._objects.compare(gone)

    def _compare_inherited(self, readers: Readers, restarted: Collection[str]) -> None:
        outages = {node: outage for node in restarted if (outage := self._last_outage(node))}
        for dataset, before in self._inherited:
            if not would_be_lost(before, outages):
                continue
            after = readers.read(dataset, Sample(FEW_ITEMS))
            change = Comparison(dataset, before).add(after, restarted=restarted)
            if change.was_reset and not change.kept:
                self._changes[dataset.name] = change
            elif dataset.name not in {watched.dataset.name for watched in self._watched}:
                self._changes.pop(dataset.name, None)


def _compare(
    watched: _Watched, readers: Readers, restarted: Collection[str], *, is_first: bool
) -> DatasetChange:
    if is_first:
        watched.comparison.start_over()
        watched.explainer.start_over()
    reading = watched.read(readers) if watched.comparison.before.holders else Reading(LIVE.now())
    watched.explainer.add(reading)
    return watched.comparison.add(reading, restarted=restarted)


def _have_same_items(first: Reading, second: Reading) -> bool:
    def extract(reading: Reading) -> dict[tuple[str, str], object]:
        return {
            (node, name): (copy.items, copy.size, copy.end)
            for node, parts in reading.parts.items()
            for name, copy in parts.items()
        }

    return extract(first) == extract(second)


def _has_samples(reading: Reading) -> bool:
    return any(copy.is_sample for copy in reading.copies)


def _count_items(reading: Reading) -> int:
    return max(copy.size or copy.min_size for copy in reading.copies)


def _with_wipe(change: DatasetChange, witness: Witness) -> DatasetChange:
    was_replaced = change.was_replaced and not witness.is_wiped_routinely(change.dataset)
    return replace(change, wipe=witness.find_wipe(change.dataset), was_replaced=was_replaced)


def _with_original(change: DatasetChange, witness: Witness, readers: Readers) -> DatasetChange:
    """What a start wipes, the copy's first one has wiped already."""
    if not (change.wipe or change.was_replaced):
        return change
    after = readers.read(change.dataset, Sample(FEW_ITEMS))
    return prefer_original(change, witness.read_original(change.dataset), after)


def _describe_unlisted(survey: StoreSurvey) -> Iterator[str]:
    if survey.exempt_count:
        yield f"`exempt` leaves out {survey.exempt_count}"
    if survey.has_more_datasets:
        yield f"only the first {MAX_DATASETS} are listed"
    if survey.why_no_datasets:
        yield f"not all of it could be listed ({survey.why_no_datasets})"
