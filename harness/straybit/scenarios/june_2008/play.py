"""June 20-22, 2008: one load balancer changes single bytes of customers' objects,
and only those who sent MD5s notice.

Sources: Amazon's posts in its developer forum of June 2008,
and Data Center Knowledge of 2008-06-27.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable
from functools import partial

import msgspec

from straybit.backends.stalls import HostWatch
from straybit.journal import records
from straybit.scenarios.june_2008.judge import (
    Seen,
    comparison,
    expectations,
    false_alarms,
    modes,
    trials,
)
from straybit.scenarios.june_2008.plan import CONTROL_RATE, RATE, JunePlan, PlannedWrite, june_plan
from straybit.scenarios.run import Run
from straybit.scenarios.scenario import UNSTEADY, Scenario
from straybit.targets.reference.alarms import BadDigestMonitor
from straybit.targets.reference.probe import wait_steady
from straybit.trial.steady import NotSteadyError
from straybit.workload.checked_client import Stored
from straybit.workload.load import RequestResult

GOLDEN = 42
"""Number of writes in one turn before arming:
two in each mode through each balancer of the default cluster.
"""
GOLDEN_TURNS = 2
"""Number of turns, which are spread over `GOLDEN_S`.

Writing without pauses would only make a fast host work more.
"""
GOLDEN_S = 2.0
"""Minimum duration of the golden stretch:
the load before arming, with which everything later is compared.
"""
GOLDEN_PREFIX = "golden/"
CLIENTS = 6
"""Number of clients that write concurrently."""
READ_EVERY = 3
"""One of this many acknowledged writes is read back at once, as clients do."""
PATIENCE = 4.0
"""Factor for timeouts: a busy machine may need longer for a request,
and that does not change the result.
"""
TOXIC = "june"
"""Name of the toxic on the balancer's links to coordinators,
where one damaged body reaches all replicas.
"""


class June:
    """One run of June 2008: its plan, and what has been `seen` so far."""

    def __init__(self, run: Run, plan: JunePlan) -> None:
        self.run = run
        self.plan = plan
        self.seen = Seen(plan=plan, started=run.started, budgets=run.budgets, replay=run.replay)
        self.samples: dict[str, RequestResult] = {}
        self.links = [
            s.name for s in run.topology.links() if s.caller == plan.balancer and s.wire == "http1"
        ]
        self._acknowledged = itertools.count(1)

    def golden(self) -> bool:
        """Run the same kind of load before arming, and return whether every request succeeded.

        If not, the run ends.
        """
        began_s = self.run.now()
        writes: list[PlannedWrite] = []
        for turn in range(GOLDEN_TURNS):
            prefix = f"{GOLDEN_PREFIX}{turn}/"
            some = [
                msgspec.structs.replace(w, key=f"{prefix}{w.key}")
                for w in self.plan.writes[:GOLDEN]
            ]
            self.load(some)
            writes += some
            self.run.cluster.clock.pause(
                max(0.0, began_s + GOLDEN_S * (turn + 1) / GOLDEN_TURNS - self.run.now())
            )
        failed = [w.key for w in writes if not self.seen.replies[w.key].ok]
        failed += [read.key for read in self.seen.reads if read.verdict != "right"]
        if failed:
            what = f"{UNSTEADY}: {len(failed)} requests failed, the first of {failed[0]}"
            self.run.record(records.Error(what=what, host=True))
        return not failed

    def load(self, writes: Iterable[PlannedWrite]) -> None:
        """Perform `writes` in order, several at a time."""
        self.run.together(*(partial(self.request, write) for write in writes), at_once=CLIENTS)

    def request(self, write: PlannedWrite) -> None:
        """Send a PUT in its mode. Every third acknowledged object is read back at once."""
        began_s = self.run.now()
        body = self.run.ledger.payload(write.key, write.size)
        reply = self.run.put(write.key, body, balancer=write.balancer, mode=write.mode)
        self.seen.replies[write.key] = reply
        self.samples[write.key] = RequestResult(self.run.home(write.key), began_s, reply.ok)
        if reply.ok and next(self._acknowledged) % READ_EVERY == 0:
            self.seen.reads.append(
                self.run.get(write.key, balancer=write.balancer, mode=write.mode)
            )

    def arm(self) -> None:
        """Make the balancer faulty."""
        kind = "setbyte" if self.plan.unit == "byte" else "bitflip"
        aim = {"wire": "http1", "message": "request", "field": "body"}
        chance = {"seed": self.plan.seed, "rate": RATE, "control_rate": CONTROL_RATE}
        self.seen.armed_s = self.run.now()
        for link in self.links:
            self.run.cluster.proxy.add_toxic(
                link, kind, aim | chance, stream="upstream", name=TOXIC
            )

    def take_out(self) -> None:
        """Remove the fault, and wait until the cluster is steady."""
        for link in self.links:
            self.run.cluster.proxy.remove_toxic(link, TOXIC)
        self.seen.reverted_s = self.run.now()
        try:
            steady = wait_steady(self.run.cluster, budget_s=2 * self.run.budgets["recovered"])
            self.seen.recovered_s = max(0.0, steady.since - self.run.started - self.seen.reverted_s)
        except NotSteadyError as error:
            self.run.record(records.LogLine(at_s=self.run.now(), service="steady", what=str(error)))

    def scan(self, named: Iterable[str]) -> tuple[Stored, ...]:
        """Read every key that a client tried to write during the fault.

        This needs no knowledge of the plan.
        Reads go through the balancers of the region in which the key was written, in turn.
        Balancers that an alarm `named` are skipped if the region has others.
        """
        suspects = frozenset(named)
        turns = {}
        for region in self.run.regions():
            balancers = self.run.balancers(region)
            turns[region] = itertools.cycle(
                [name for name in balancers if name not in suspects] or balancers
            )
        tried = self.run.ledger.keys()
        keys = [key for key in tried if not key.startswith(GOLDEN_PREFIX)]
        return self.run.scan([(key, next(turns[self.run.home(key)])) for key in keys])

    def collect(self, monitor: BadDigestMonitor, host: HostWatch) -> None:
        """Add what the proxy, the services' logs,
        the monitor and the watch on the host have seen.
        """
        proxy, observers = self.run.cluster.proxy, self.run.cluster.observers
        self.seen.receipts = [
            one for link in self.links for one in proxy.receipts(link) if one.toxic == TOXIC
        ]
        self.seen.lines = [line for kind in ("refused", "request") for line in observers.seen(kind)]
        self.seen.alarms, self.seen.blind = monitor.alarms, monitor.errors
        self.seen.excuse = host.excuse

    def judge(self) -> None:
        """Judge what was seen, and record trials, alarms, tables and expectations."""
        seen, judged = self.seen, trials(self.seen)
        blind = (
            records.Error(what=f"bad-digest-alarm may have missed something: {error}")
            for error in seen.blind
        )
        results: Iterable[records.JournalRecord] = (
            *judged,
            *seen.alarms,
            *false_alarms(seen),
            *blind,
            modes(seen, judged),
            *expectations(seen, judged),
            comparison(seen, judged),
        )
        for record in results:
            self.run.record(record)
        self.run.record_samples([self.samples[write.key] for write in self.plan.writes])


def _play(run: Run, *, unit: str) -> None:
    june = June(run, june_plan(run.topology, run.seed, unit=unit))
    run.create_buckets()
    with run.watch_host() as host, BadDigestMonitor(run.cluster, clock=run.now).watch() as monitor:
        with run.phase("steady state"):
            if not june.golden():
                return
        with run.phase("faulty balancer"):
            june.arm()
            june.load(june.plan.writes)
        with run.phase("balancer taken out"):
            june.take_out()
    with run.phase("read everything again"):
        june.seen.scan = june.scan(alarm.culprit for alarm in monitor.alarms)
    june.collect(monitor, host)
    june.judge()


def _scenario(name: str, unit: str) -> Scenario:
    return Scenario(
        name=name,
        title=f"one load balancer changes single {unit}s of the data it forwards",
        incident="Amazon S3 data corruption, June 20-22, 2008",
        plan=lambda topology, seed: june_plan(topology, seed, unit=unit).lines(),
        play=partial(_play, unit=unit),
        patience=PATIENCE,
        not_tested=(
            "damage on the way from client to balancer, at rest, and on the way back",
            "multipart uploads, and bodies of more than 4 KiB",
            "truncated bodies, swapped replies and lost headers",
        ),
    )


JUNE_2008 = _scenario("june-2008", "byte")
JUNE_2008_BITS = _scenario("june-2008-bits", "bit")
