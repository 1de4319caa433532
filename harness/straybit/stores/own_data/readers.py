"""Ask all nodes of a store about a dataset at once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial

from straybit.backends.clock import LIVE
from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.pool import Connect
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import ServerError
from straybit.stores.own_data.buckets import MIN_BUCKETS
from straybit.stores.own_data.contents import (
    DatasetReader,
    EditCounter,
    Edits,
    MissingDatasetError,
    Parts,
    Sample,
    Summarizer,
    TableReader,
)
from straybit.stores.own_data.reading import Reading

READ_TIMEOUT_S = 5.0
MAX_TIMEOUTS = 3
"""After this many, a node is not asked about further datasets."""


class Readers:
    """A new connection to each of some nodes. Close it after its last use."""

    def __init__(self, nodes: Sequence[str], connect: Connect) -> None:
        self._connect = connect
        self._readers = {node: DatasetReader.of(connect(node, READ_TIMEOUT_S)) for node in nodes}
        self.timeouts: Counter[str] = Counter()

    def _have(self, capability: type) -> bool:
        return any(isinstance(reader, capability) for reader in self._readers.values())

    def read(self, dataset: Dataset, sample: Sample) -> Reading:
        """Return what each node says about a sample."""
        reading = Reading(LIVE.now())

        def ask(node: str) -> None:
            if self.timeouts[node] >= MAX_TIMEOUTS:
                reading.unreached[node] = "earlier reads have timed out"
                return
            try:
                reading.parts[node] = self._readers[node].read_dataset(dataset, sample)
            except Exception as error:
                self.timeouts[node] += isinstance(error, TimeoutError)
                _note_error(reading, node, error)

        LIVE.together([partial(ask, node) for node in self._readers])
        return reading

    def summarize(
        self, dataset: Dataset, sample: Sample, sampled: Reading, *, timeout_s: float
    ) -> Reading:
        """Return a reading with the buckets of all items, if the driver can get those."""
        if not self._have(Summarizer):
            return sampled
        reading = replace(
            sampled,
            parts=dict(sampled.parts),
            lacking=set(sampled.lacking),
            errors=dict(sampled.errors),
            unreached=dict(sampled.unreached),
        )
        count = max(MIN_BUCKETS, sample.max_items)

        def ask(node: str, parts: Parts) -> None:
            try:
                with closing(self._connect(node, timeout_s)) as connection:
                    summarize = Summarizer.of(connection).summarize
                    buckets = summarize(dataset, sample, count=count, timeout_s=timeout_s)
                reading.parts[node] = {
                    name: contents.with_buckets(buckets) for name, contents in parts.items()
                }
            except Exception as error:
                del reading.parts[node]
                _note_error(reading, node, error)

        LIVE.together([partial(ask, node, sampled.parts[node]) for node in sampled.holders])
        return reading

    def count_edits(self, dataset: Dataset) -> dict[str, Edits]:
        """Return the counts of each node that tells them."""
        counts = {}
        for node, reader in self._readers.items():
            if isinstance(reader, EditCounter) and self.timeouts[node] < MAX_TIMEOUTS:
                try:
                    counts[node] = reader.count_edits(dataset)
                except Exception as error:  # as in `_note_error`
                    self.timeouts[node] += isinstance(error, TimeoutError)
        return counts

    @property
    def counts_own_edits(self) -> bool:
        """See `EditCounter`."""
        readers = self._readers.values()
        return any(isinstance(one, EditCounter) and one.counts_own_edits for one in readers)

    def has_hidden_writer(self, dataset: Dataset) -> bool:
        """See `TableReader`."""
        for reader in self._readers.values():
            with suppress(OSError):
                return TableReader.of(reader).has_hidden_writer(dataset)
        return False

    def close(self) -> None:
        """Close the connections."""
        for reader in self._readers.values():
            reader.close()


def _note_error(reading: Reading, node: str, error: Exception) -> None:
    if isinstance(error, MissingDatasetError):
        reading.lacking.add(node)
    elif isinstance(error, ServerError):
        reading.errors[node] = describe_error(error)
    elif isinstance(error, OSError):
        reading.unreached[node] = describe_error(error)
    else:  # a fork may answer in another form, which the error may quote
        reading.unreached[node] = f"an unexpected reply ({type(error).__name__})"
