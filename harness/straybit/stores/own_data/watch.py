"""Read the user's data in one store before a trial, and again after it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Any

from msgspec.structs import replace

from straybit.backends.clock import LIVE
from straybit.chaos.history.own_data import DatasetChange, ObjectCheck, OwnDataCheck
from straybit.chaos.history.survey import Dataset, StoreSurvey
from straybit.chaos.workload.connections.pool import Connect
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import ServerError
from straybit.stores.node import StoreRun
from straybit.stores.own_data.comparison import Comparison, Reading, prefer_original
from straybit.stores.own_data.contents import (
    DatasetReader,
    MissingDatasetError,
    Sample,
    TableReader,
)
from straybit.stores.own_data.object_watch import ObjectWatch
from straybit.stores.own_data.volatile import Outage, VolatileData, would_be_lost
from straybit.stores.own_data.witness import Witness
from straybit.stores.surveyor import MAX_DATASETS

MAX_ITEMS = 5_000
"""The size of a dataset's sample."""
MAX_ITEMS_OF_STORE = 20_000
"""With many datasets, each gets an equal share of these."""
FEW_ITEMS = 50
"""The size of a sample if the usual one takes too long."""
FIRST_READ_S = 10.0
"""After this time, no further dataset is begun. The weakest come first."""
READ_TIMEOUT_S = 5.0
MAX_TIMEOUTS = 3
"""After this many, a node is not asked about further datasets."""
REST_S = 0.5
"""How long the data is watched for a client that nothing else reveals."""


def read_volatile(survey: StoreSurvey, connect: Connect) -> VolatileData:
    """Read a few items of each such dataset in a survey."""
    datasets = [dataset for dataset in survey.datasets if dataset.volatility]
    with closing(_Readers(list(survey.nodes), connect)) as readers:
        readings = [(one, readers.read(one, Sample(FEW_ITEMS))) for one in datasets]
    other = [dataset for dataset in survey.datasets if not dataset.volatility]
    return VolatileData(readings, other, survey.why_no_datasets)


def read_few(dataset: Dataset, nodes: Sequence[str], connect: Connect) -> Reading:
    """Read a few items of any dataset."""
    with closing(_Readers(nodes, connect)) as readers:
        return readers.read(dataset, Sample(FEW_ITEMS))


class OwnDataWatch:
    """Reads the datasets of a survey at once. See `DataWatch`.

    `find_writer` returns who else can write to the store, or an empty string.
    A copy has lost the `inherited` data already. That counts if a trial would have lost it.
    With a `witness`, the driver is a `TableReader`, and the application is no unknown writer.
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
        self._incarnations = {node.name: node.incarnation() for node in run.nodes}
        self._watched: list[tuple[Comparison, Sample]] = []
        self._changes: dict[str, DatasetChange] = {}
        self._omissions = list(_describe_unlisted(survey))
        with closing(self._open(away)) as readers:
            self._read_first(readers)
            self._other_writer = find_writer()
            if not (self._other_writer or witness):
                self._other_writer = self._find_unknown_writer(readers)

    def _open(self, away: Collection[str]) -> _Readers:
        nodes = [node.name for node in self._run.nodes if node.name not in away]
        return _Readers(nodes, self._connect)

    def _read_first(self, readers: _Readers) -> None:
        datasets = self._survey.datasets
        deadline = LIVE.now() + FIRST_READ_S
        for index, dataset in enumerate(datasets):
            if LIVE.now() > deadline:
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
                self._watched.append((Comparison(dataset, reading), sample))

    def _find_unknown_writer(self, readers: _Readers) -> str:
        """A client may run in a node's own container, or reach its address from this machine."""
        for comparison, sample in self._watched:
            before = comparison.before
            if before.holders:
                LIVE.pause(max(0.0, before.at + REST_S - LIVE.now()))
                if readers.read(comparison.dataset, sample).parts != before.parts:
                    return "a client that wrote before the trial"
        return ""

    @property
    def store(self) -> str:
        """See `DataWatch`."""
        return self._survey.name

    def keep_resting(self) -> None:
        """See `DataWatch`."""
        with closing(self._open(())) as readers:
            readings = [readers.read(one.dataset, sample) for one, sample in self._watched]
        if self._objects is not None:
            self._objects.keep_resting()
        witness, self._witness = self._witness, None  # a restore's own requests explain nothing
        if witness is not None and witness.look().why_unread:
            witness = None
        self._awaits_restore = True
        remaining = []
        for (comparison, sample), reading in zip(self._watched, readings, strict=True):
            if reading.holders or not reading.lacking:
                may_be_changed = witness.explains(comparison.dataset) if witness else None
                comparison.keep_resting(reading, may_be_changed=may_be_changed)
                remaining.append((comparison, sample))
        self._watched = remaining

    def inspect_empty(self) -> int:
        """See `DataWatch`."""
        with closing(self._open(())) as readers:
            changes = [
                comparison.add_empty(readers.read(comparison.dataset, sample))
                for comparison, sample in self._watched
            ]
        return sum(change.has_loss for change in changes)

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """See `DataWatch`."""
        nodes = self._run.nodes
        restarted = [
            node.name for node in nodes if node.incarnation() != self._incarnations.get(node.name)
        ]
        with closing(self._open(away)) as readers:
            compared = []
            for comparison, sample in self._watched:
                dataset = comparison.dataset
                if only is None:
                    comparison.start_over()
                elif dataset.name not in only:
                    continue
                reading = readers.read(dataset, sample) if comparison.before.holders else Reading()
                self._changes[dataset.name] = comparison.add(reading, restarted=restarted)
                compared.append(dataset.name)
            activity = None
            if (witness := self._witness) is not None:
                activity = witness.look()
                for name in compared:
                    change = _with_requests(self._changes[name], witness, readers)
                    if activity.started:
                        change = _with_original(change, witness, readers)
                    self._changes[name] = change
            self._compare_inherited(readers, restarted)
        return OwnDataCheck(
            store=self._survey.name,
            item=self._item_noun,
            changes=tuple(self._changes.values()),
            omissions=tuple(self._omissions),
            other_writer=self._other_writer or self._find_writer(),
            has_restarted=bool(restarted),
            away=tuple(node.name for node in nodes if node.name in away),
            application=activity,
            objects=self._compare_objects(),
            not_compared=self._not_compared if self._awaits_restore else "",
        )

    def _compare_objects(self) -> ObjectCheck | None:
        if self._objects is None or not self._awaits_restore:
            return None
        gone = {name for name, change in self._changes.items() if change.is_gone}
        return self._objects.compare(gone)

    def _compare_inherited(self, readers: _Readers, restarted: Collection[str]) -> None:
        outages = {node: outage for node in restarted if (outage := self._last_outage(node))}
        for dataset, before in self._inherited:
            if not would_be_lost(before, outages):
                continue
            after = readers.read(dataset, Sample(FEW_ITEMS))
            change = Comparison(dataset, before).add(after, restarted=restarted)
            if change.was_reset and not change.kept:
                self._changes[dataset.name] = change
            elif dataset.name not in {comparison.dataset.name for comparison, _ in self._watched}:
                self._changes.pop(dataset.name, None)


def _with_requests(change: DatasetChange, witness: Witness, readers: _Readers) -> DatasetChange:
    dataset = change.dataset
    is_explained = witness.explains(dataset)
    needs_writer = change.has_loss and not (is_explained or change.is_gone)
    return replace(
        change,
        wipe=witness.find_wipe(dataset),
        was_replaced=change.was_replaced and not witness.is_wiped_routinely(dataset),
        is_explained=is_explained,
        other_writer=readers.find_hidden_writer(dataset) if needs_writer else "",
    )


def _with_original(change: DatasetChange, witness: Witness, readers: _Readers) -> DatasetChange:
    """What a start wipes, the copy's first one has wiped already."""
    if not (change.wipe or change.was_replaced):
        return change
    after = readers.read(change.dataset, Sample(FEW_ITEMS))
    return prefer_original(change, witness.read_original(change.dataset), after)


class _Readers:
    """A new connection to each of some nodes."""

    def __init__(self, nodes: Sequence[str], connect: Connect) -> None:
        self._readers = {node: DatasetReader.of(connect(node, READ_TIMEOUT_S)) for node in nodes}
        self.timeouts: Counter[str] = Counter()

    def read(self, dataset: Dataset, sample: Sample) -> Reading:
        reading = Reading(LIVE.now())

        def ask(node: str) -> None:
            if self.timeouts[node] >= MAX_TIMEOUTS:
                reading.unreached[node] = "earlier reads have timed out"
                return
            try:
                reading.parts[node] = self._readers[node].read_dataset(dataset, sample)
            except MissingDatasetError:
                reading.lacking.add(node)
            except ServerError as error:
                reading.errors[node] = describe_error(error)
            except OSError as error:
                self.timeouts[node] += isinstance(error, TimeoutError)
                reading.unreached[node] = describe_error(error)
            except Exception as error:  # a fork may answer in another form, which this may quote
                reading.unreached[node] = f"an unexpected reply ({type(error).__name__})"

        LIVE.together([partial(ask, node) for node in self._readers])
        return reading

    def find_hidden_writer(self, dataset: Dataset) -> str:
        for reader in self._readers.values():
            with suppress(OSError):
                return TableReader.of(reader).find_hidden_writer(dataset)
        return "a trigger or a foreign key"

    def close(self) -> None:
        for reader in self._readers.values():
            reader.close()


def _describe_unlisted(survey: StoreSurvey) -> Iterator[str]:
    if survey.exempt_count:
        yield f"`exempt` leaves out {survey.exempt_count}"
    if survey.has_more_datasets:
        yield f"only the first {MAX_DATASETS} are listed"
    if survey.why_no_datasets:
        yield f"not all of it could be listed ({survey.why_no_datasets})"
