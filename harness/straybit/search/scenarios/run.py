"""The object through which a scenario uses the cluster and writes to the journal.

All waiting and concurrency go through the cluster's clock,
so the same scenario runs in real time and on virtual time.
"""

from __future__ import annotations

import re
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TypeVar

from straybit.backends.stalls import HostWatch
from straybit.chaos.trial.trial import Trial
from straybit.chaos.workload.s3_clients import MODES, Reply
from straybit.journal import records
from straybit.journal.file import Journal
from straybit.outcome import DANGEROUS
from straybit.search.ledger import Ledger
from straybit.search.ledger_client import BUCKET, LedgerClient, Stored
from straybit.search.scenarios.load import Load, RequestResult
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.restore import Recovery, RestoreError, StageResult, restore
from straybit.targets.reference.service_names import names_of_kind
from straybit_faults.flip import Flip
from straybit_nodes.topology import ServiceKind

T = TypeVar("T")

BIN_S = 0.5
"""Width, in seconds, of the bins in which successful requests are counted."""
SCAN_CLIENTS = 6
"""Number of clients that scan concurrently."""
RETRY_TIMEOUT_S = 5.0
"""Time limit for reading a key or creating a bucket.

Errors are retried, because an error does not tell whether the object is intact.
"""


class Run:
    """The interface with which a scenario controls the cluster and reports what happens.

    `seed` determines all random choices. All times are in seconds since the start of the run.
    In slow motion, everything takes `pace` times as long: see `slowed`.
    """

    def __init__(
        self,
        cluster: ReferenceCluster,
        journal: Journal,
        *,
        seed: int,
        recovery: Recovery = "staged",
        budgets: dict[str, float],
        pace: float = 1.0,
        replay: str = "",
        progress: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.cluster = cluster
        self.topology = cluster.topology
        self.defences = cluster.defences
        self.seed = seed
        self.recovery = recovery
        self.budgets = budgets
        self.replay = replay
        self._pace = pace
        self.ledger = Ledger(seed)
        self._journal = journal
        self._progress = progress
        self._clients: dict[tuple[str, str], LedgerClient] = {}
        self._region_by_key: dict[str, str] = {}
        self._lock = threading.Lock()
        self._trials: list[Trial] = []
        self._recorded: list[records.Trial] = []

    # Time

    def now(self) -> float:
        """Return the seconds since the start of the run."""
        return self._journal.now()

    @property
    def pace(self) -> float:
        """Return the factor by which the run is slowed down."""
        return self._pace

    def slowed(self, seconds: float) -> float:
        """Return `seconds`, extended if the run is in slow motion."""
        return seconds * self._pace

    def watch_host(self) -> HostWatch:
        """Return a context manager that detects stalls of the machine."""
        return self.cluster.watch_host()

    @property
    def started(self) -> float:
        """The start of the run on the monotonic clock."""
        return self._journal.start

    def wait_until(
        self, done: Callable[[], bool], within_s: float, *, every_s: float = 0.05
    ) -> bool:
        """Wait until `done()` is true, and return whether that happened in time."""
        return self.cluster.clock.wait_until(done, within_s, every_s=every_s)

    def together(self, *calls: Callable[[], T], at_once: int | None = None) -> tuple[T, ...]:
        """Make the calls concurrently, at most `at_once` at a time; return the results in order."""
        return self.cluster.clock.together(calls, at_once=at_once)

    @contextmanager
    def phase(self, name: str) -> Iterator[None]:
        """Name a part of the run for its report."""
        self._progress(name)
        with self._journal.phase(name):
            yield

    # The journal

    def record(self, record: records.JournalRecord) -> None:
        """Write a record, such as that of a trial, to the journal."""
        if isinstance(record, records.Trial):
            self._recorded.append(record)
        self._journal.write(record)

    def unrecorded(self) -> tuple[str, ...]:
        """Return the ids of trials that were started but not recorded."""
        begun = Counter(trial.id for trial in self._trials if trial.begun)
        recorded = Counter(trial.id for trial in self._recorded)
        return tuple((begun - recorded).elements())

    def expect(self, text: str, met: bool, detail: str = "") -> bool:
        """Record whether an expectation was met, and return it.

        A dangerous outcome of a recorded trial counts as expected if `text` or `detail` names it,
        as in "it spreads".
        """
        trial_ids = tuple(
            trial.id
            for trial in self._recorded
            if trial.outcome in DANGEROUS and _mentions(f"{text}: {detail}", trial)
        )
        self.record(records.Expectation(text=text, met=met, detail=detail, about=trial_ids))
        return met

    # Clients

    def balancers(self, region: str | None = None) -> list[str]:
        """Return the names of the load balancers, of one region or of all."""
        return names_of_kind(self.topology, ServiceKind.BALANCER, region)

    def regions(self) -> tuple[str, ...]:
        """Return the names of the regions, the smaller one first."""
        return tuple(region.name for region in self.topology.regions)

    def client(self, balancer: str, mode: str = "today-default") -> LedgerClient:
        """Return a client for this load balancer.

        The client records its writes in the ledger, and checks its reads against it.
        """
        with self._lock:
            if (balancer, mode) not in self._clients:
                s3 = self.cluster.harness_client(balancer, MODES[mode])
                self._clients[balancer, mode] = LedgerClient(s3, self.ledger)
            return self._clients[balancer, mode]

    def create_buckets(self) -> None:
        """Create the bucket of this run in every region.

        Raises RuntimeError if that fails for 5 seconds.
        """
        for region in self.regions():
            self._create_bucket(region)

    def _create_bucket(self, region: str) -> None:
        client = self.client(self.balancers(region)[0])
        if not self.wait_until(lambda: client.create_bucket().ok, RETRY_TIMEOUT_S):
            raise RuntimeError(
                f"region {region} could not create the bucket {BUCKET} within {RETRY_TIMEOUT_S:g} s"
            )

    def put(self, key: str, body: bytes, *, balancer: str, mode: str = "today-default") -> Reply:
        """Write an object through this load balancer, and record it in the ledger."""
        self._region_by_key[key] = self.topology.service(balancer).region
        return self.client(balancer, mode).put(key, body)

    def home(self, key: str) -> str:
        """Return the region in which `key` was last written. Raises KeyError if it never was."""
        return self._region_by_key[key]

    def get(self, key: str, *, balancer: str, mode: str = "today-default") -> Stored:
        """Read an object and compare it with what was written: right, wrong, lost or error."""
        return self.client(balancer, mode).get(key)

    def scan(self, keys: Iterable[tuple[str, str]]) -> tuple[Stored, ...]:
        """Read each (key, balancer) as `get` does. Errors are retried for 5 seconds."""

        def read_with_retries(key: str, balancer: str) -> Stored:
            attempts: list[Stored] = []

            def try_read() -> bool:
                attempts.append(self.get(key, balancer=balancer))
                return attempts[-1].verdict != "error"

            self.wait_until(try_read, RETRY_TIMEOUT_S, every_s=0.1)
            return attempts[-1]

        reads = [partial(read_with_retries, key, balancer) for key, balancer in keys]
        return self.together(*reads, at_once=SCAN_CLIENTS)

    def load(self, request: Callable[[str, int], bool], *, per_storage: float) -> Load:
        """Return a load of `per_storage` requests per second for each storage node.

        Requests are sent on schedule, whether or not earlier ones were answered.
        """
        rates = {
            region.name: region.servers * per_storage / self._pace
            for region in self.topology.regions
        }
        deadline_s = self.cluster.spec.rules.deadline_s
        return Load(
            request, rates=rates, deadline_s=deadline_s, now=self.now, clock=self.cluster.clock
        )

    def record_samples(self, samples: Iterable[RequestResult]) -> None:
        """Record how many requests succeeded over time, by region."""
        bins: dict[tuple[str, int], list[bool]] = {}
        for sample in samples:
            bin_number = int(sample.at_s / BIN_S)
            bins.setdefault((sample.region, bin_number), []).append(sample.ok)
        for (region, bin_number), results in sorted(bins.items()):
            at_s = round(bin_number * BIN_S, 3)
            self.record(
                records.Sample(region=region, at_s=at_s, ok=sum(results), total=len(results))
            )

    # Faults and recovery

    def trial(self, id: str, *flips: Flip, title: str = "", drive: bool = False) -> Trial:
        """Create a trial.

        The scenario has to pass its record to `record`, or the run has no verdict.
        """
        trial = Trial(
            self.cluster.system,
            *flips,
            id=id,
            budgets=self.budgets,
            start=self.started,
            drive=drive,
            title=title,
            replay=self.replay,
            raises=False,
        )
        self._trials.append(trial)
        return trial

    def restore(self, recovery: Recovery, *, budget_s: float) -> tuple[bool, float]:
        """Restore the cluster. Return whether that succeeded, and when it began."""
        began = self.now()

        def on_stage(stage: StageResult) -> None:
            self._progress(stage.name)
            at_s = round(stage.began - self.started, 3)
            until_s = round(stage.ended - self.started, 3)
            self.record(
                records.RestoreStage(
                    name=stage.name, at_s=at_s, until_s=until_s, ok=stage.ok, note=stage.note
                )
            )

        try:
            restore(self.cluster, recovery, budget_s=budget_s, on_stage=on_stage)
        except RestoreError as error:
            self.record(
                records.LogLine(at_s=round(self.now(), 3), service="restore", what=str(error))
            )
            return False, began
        return True, began

    def close(self) -> None:
        """Abandon any trial that is still running, and close all clients."""
        for trial in self._trials:
            if trial.begun and trial.released_at is None:
                trial.abandon()
        for client in self._clients.values():
            client.close()


def _mentions(text: str, trial: records.Trial) -> bool:
    """Return whether `text` names a trial's outcome ("spreads" for SPREAD) or quotes its reason."""
    if re.search(rf"\b{trial.outcome}", text, re.IGNORECASE):
        return True
    return bool(trial.why) and trial.why in text
