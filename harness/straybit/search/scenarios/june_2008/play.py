"""June 20-22, 2008: one load balancer changes single bytes of customers' objects.

Only the customers who send MD5s notice.
Sources: Amazon's posts in its developer forum of June 2008,
and Data Center Knowledge of 2008-06-27.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable
from functools import partial

import msgspec

from straybit.backends.stalls import HostWatch
from straybit.chaos.steady import NotSteadyError
from straybit.journal import records
from straybit.search.ledger_client import Stored
from straybit.search.scenarios.june_2008.judge import (
    JuneObservations,
    comparison,
    expectations,
    false_alarms,
    modes,
    trials,
)
from straybit.search.scenarios.june_2008.plan import (
    CONTROL_RATE,
    DAMAGE_RATE,
    JunePlan,
    PlannedWrite,
    june_plan,
)
from straybit.search.scenarios.load import RequestResult
from straybit.search.scenarios.run import Run
from straybit.search.scenarios.scenario import UNSTEADY, Scenario
from straybit.targets.reference.alarms import BadDigestMonitor
from straybit.targets.reference.probe import wait_steady
from straybit_faults.receipt import Receipt

BASELINE_WRITES = 42
"""Number of writes in one round of the baseline load.

That is two writes in each client mode through each balancer of the default cluster.
"""
BASELINE_ROUNDS = 2
"""Number of baseline rounds, which are spread over `BASELINE_S`.

The rounds are paced, so that a fast host does not do extra work.
"""
BASELINE_S = 2.0
"""Minimum duration of the baseline load, which runs before the fault is armed."""
BASELINE_PREFIX = "golden/"
CONCURRENT_CLIENTS = 6
"""Number of clients that write concurrently."""
READ_EVERY = 3
"""One of this many acknowledged writes is read back at once, as clients do."""
TIMEOUT_FACTOR = 4.0
"""Multiplier for the nodes' timeouts.

This scenario does not test timeouts, so they are extended to tolerate a busy machine.
"""
TOXIC_NAME = "june"
"""Name of the toxic on the balancer's links to coordinators.

On these links, one damaged body reaches all replicas.
"""


class June:
    """One run of June 2008: its plan, and the observations so far."""

    def __init__(self, run: Run, plan: JunePlan) -> None:
        self.run = run
        self.plan = plan
        self.observed = JuneObservations(
            plan=plan, started=run.started, budgets=run.budgets, replay=run.replay
        )
        self.samples: dict[str, RequestResult] = {}
        self.links = [
            link.name
            for link in run.topology.links()
            if link.caller == plan.balancer and link.wire == "http1"
        ]
        self._acknowledged = itertools.count(1)

    def run_baseline(self) -> bool:
        """Run the baseline load, and return whether every request succeeded.

        If not, record an error.
        """
        began_s = self.run.now()
        all_writes: list[PlannedWrite] = []
        for round_number in range(BASELINE_ROUNDS):
            prefix = f"{BASELINE_PREFIX}{round_number}/"
            writes = [
                msgspec.structs.replace(write, key=f"{prefix}{write.key}")
                for write in self.plan.writes[:BASELINE_WRITES]
            ]
            self.load(writes)
            all_writes += writes
            round_end_s = began_s + BASELINE_S * (round_number + 1) / BASELINE_ROUNDS
            self.run.cluster.clock.pause(max(0.0, round_end_s - self.run.now()))

        failed = [write.key for write in all_writes if not self.observed.replies[write.key].ok]
        failed += [read.key for read in self.observed.reads if read.verdict != "right"]
        if failed:
            message = (
                f"{UNSTEADY}: {len(failed)} requests failed, starting with the key {failed[0]}"
            )
            self.run.record(records.Error(what=message, host=True))
        return not failed

    def load(self, writes: Iterable[PlannedWrite]) -> None:
        """Perform `writes` in order, several at a time."""
        self.run.together(
            *(partial(self.request, write) for write in writes), at_once=CONCURRENT_CLIENTS
        )

    def request(self, write: PlannedWrite) -> None:
        """Send a planned PUT. Every third acknowledged object is read back at once."""
        began_s = self.run.now()
        body = self.run.ledger.payload(write.key, write.size)
        reply = self.run.put(write.key, body, balancer=write.balancer, mode=write.mode)
        self.observed.replies[write.key] = reply
        self.samples[write.key] = RequestResult(self.run.home(write.key), began_s, reply.ok)
        if reply.ok and next(self._acknowledged) % READ_EVERY == 0:
            self.observed.reads.append(
                self.run.get(write.key, balancer=write.balancer, mode=write.mode)
            )

    def arm(self) -> None:
        """Make the balancer faulty."""
        kind = "setbyte" if self.plan.unit == "byte" else "bitflip"
        aim = {"wire": "http1", "message": "request", "field": "body"}
        chance = {"seed": self.plan.seed, "rate": DAMAGE_RATE, "control_rate": CONTROL_RATE}
        self.observed.armed_s = self.run.now()
        for link in self.links:
            self.run.cluster.proxy.add_toxic(
                link, kind, aim | chance, stream="upstream", name=TOXIC_NAME
            )

    def take_out(self) -> None:
        """Remove the fault, and wait until the cluster is steady."""
        for link in self.links:
            self.run.cluster.proxy.remove_toxic(link, TOXIC_NAME)
        self.observed.reverted_s = self.run.now()
        try:
            steady = wait_steady(self.run.cluster, budget_s=2 * self.run.budgets["recovered"])
            self.observed.recovered_s = max(
                0.0, steady.first_ended - self.run.started - self.observed.reverted_s
            )
        except NotSteadyError as error:
            self.run.record(records.LogLine(at_s=self.run.now(), service="steady", what=str(error)))

    def scan(self, culprits: Iterable[str]) -> tuple[Stored, ...]:
        """Read every key that a client tried to write during the fault.

        This needs no knowledge of the plan.
        Reads go through the balancers of the region in which the key was written, in turn.
        The `culprits` named by alarms are skipped if the region has other balancers.
        """
        suspects = frozenset(culprits)
        balancer_cycles = {}
        for region in self.run.regions():
            balancers = self.run.balancers(region)
            trusted = [name for name in balancers if name not in suspects]
            balancer_cycles[region] = itertools.cycle(trusted or balancers)

        reads = []
        attempted_keys = self.run.ledger.keys()
        for key in attempted_keys:
            if not key.startswith(BASELINE_PREFIX):
                balancer = next(balancer_cycles[self.run.home(key)])
                reads.append((key, balancer))
        return self.run.scan(reads)

    def collect(self, monitor: BadDigestMonitor, host: HostWatch) -> None:
        """Add the proxy's receipts, the nodes' log lines, the alarms and any host problem."""
        cluster = self.run.cluster
        receipts: list[Receipt] = []
        for link in self.links:
            receipts += cluster.proxy.receipts(link)
        self.observed.receipts = [receipt for receipt in receipts if receipt.toxic == TOXIC_NAME]
        self.observed.lines = [
            *cluster.observers.seen("refused"),
            *cluster.observers.seen("request"),
        ]
        self.observed.alarms = monitor.alarms
        self.observed.monitor_errors = monitor.errors
        self.observed.excuse = host.excuse

    def judge(self) -> None:
        """Judge the observations, and record trials, alarms, tables and expectations."""
        observed = self.observed
        judged = trials(observed)
        errors = (
            records.Error(what=f"bad-digest-alarm may have missed something: {error}")
            for error in observed.monitor_errors
        )
        results: Iterable[records.JournalRecord] = (
            *judged,
            *observed.alarms,
            *false_alarms(observed),
            *errors,
            modes(observed, judged),
            *expectations(observed, judged),
            comparison(observed, judged),
        )
        for record in results:
            self.run.record(record)
        self.run.record_samples([self.samples[write.key] for write in self.plan.writes])


def _play(run: Run, *, unit: str) -> None:
    june = June(run, june_plan(run.topology, run.seed, unit=unit))
    run.create_buckets()
    with run.watch_host() as host, BadDigestMonitor(run.cluster, clock=run.now).watch() as monitor:
        with run.phase("steady state"):
            if not june.run_baseline():
                return
        with run.phase("faulty balancer"):
            june.arm()
            june.load(june.plan.writes)
        with run.phase("balancer taken out"):
            june.take_out()
    with run.phase("read everything again"):
        june.observed.scan = june.scan(alarm.culprit for alarm in monitor.alarms)
    june.collect(monitor, host)
    june.judge()


def _scenario(name: str, unit: str) -> Scenario:
    return Scenario(
        name=name,
        title=f"one load balancer changes single {unit}s of the data it forwards",
        incident="Amazon S3 data corruption, June 20-22, 2008",
        plan=lambda topology, seed: june_plan(topology, seed, unit=unit).lines(),
        play=partial(_play, unit=unit),
        patience=TIMEOUT_FACTOR,
        not_tested=(
            "damage on the way from client to balancer, at rest, and on the way back",
            "multipart uploads, and bodies of more than 4 KiB",
            "truncated bodies, swapped replies and lost headers",
        ),
    )


JUNE_2008 = _scenario("june-2008", "byte")
JUNE_2008_BITS = _scenario("june-2008-bits", "bit")
