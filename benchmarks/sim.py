"""The goals of stepped trials, each measured here and now:
trials per second, a census, and false alarms.

`python benchmarks/sim.py [--small]` prints a table and exits 1 after a false alarm
or an INVALID trial.
Times are CPU seconds of this one process, which has one thread.
"""

from __future__ import annotations

import argparse
import os
import sys
import time
from collections import Counter

from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.search.campaign.reference.player import play_steps
from straybit.search.campaign.reference.record import record_message
from straybit.search.campaign.space import census
from straybit.search.campaign.spec import MessageSelector, Setup, TrialSpec
from straybit.targets.reference.cluster import Spec
from straybit.targets.reference.stepped.cores import Cores
from straybit.targets.reference.stepped.on_cluster import ClusterMembers
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit.targets.reference.stepped.script import STEPPED
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_faults.wire import Direction
from straybit_nodes.defences import GROUPS
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Topology

MESSAGE = MessageSelector("gossip-1:gossip-2", Direction.UP, "state")


class Rows:
    """The table, and whether any row reports a defect."""

    def __init__(self) -> None:
        self.wrong = False

    def add(self, what: str, goal: str, measured: str, *, ok: bool | None = None) -> None:
        """Print one row; a false `ok` means a defect, not slowness."""
        self.wrong = self.wrong or ok is False
        print(f"| {what} | {goal} | {measured}{' (WRONG)' if ok is False else ''} |", flush=True)


def main() -> int:
    """Measure and print."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument(
        "--small", action="store_true", help="fewer trials and nodes, for a look or for CI"
    )
    small = parser.parse_args().small
    print(
        f"{time.strftime('%Y-%m-%d')}, {os.cpu_count()} cores, one used, "
        f"load {os.getloadavg()[0]:.1f}\n"
    )
    print("| work | goal | measured |\n|---|---|---|")
    rows = Rows()
    trials_a_second(rows, 60 if small else 600)
    every_bit(rows, limit=100 if small else None)
    whole_programs(rows, every=100 if small else 10)
    controls(rows, 200 if small else 10_000)
    cost = {
        n: merged(n, seconds=0.5 if small or n > 300 else 2.0)
        for n in ((50, 100) if small else (100, 1000))
    }
    (few, cheap), (many, dear) = cost.items()
    rows.add(
        f"cost per merged entry, {few} and {many} nodes",
        "at most 2x",
        f"{cheap:.1f} and {dear:.1f} us: {dear / cheap:.2f}x",
    )
    return rows.wrong


def trials_a_second(rows: Rows, count: int) -> None:
    """Stepped trials of every kind of bit on six nodes."""
    for name, names in (("none", ()), ("all", sorted(GROUPS["all"]))):
        setup = Setup(nodes=6, defences=tuple(names))
        specs = _bits(setup)
        began = time.process_time()
        outcomes = Counter(_played(specs[7 * n % len(specs)]).outcome for n in range(count))
        rate = count / (time.process_time() - began)
        seen = ", ".join(f"{n} {outcome}" for outcome, n in sorted(outcomes.items()))
        rows.add(
            f"trials, 6 nodes, defences {name}",
            "at least 100/s",
            f"{rate:.0f}/s ({seen})",
            ok=not outcomes[Outcome.INVALID],
        )


def every_bit(rows: Rows, limit: int | None) -> None:
    """A census of one state message on three nodes."""
    setup = Setup(nodes=3)
    specs = _bits(setup)[:limit]
    began = time.process_time()
    outcomes = Counter(_played(spec).outcome for spec in specs)
    took_s = time.process_time() - began
    seen = ", ".join(f"{n} {outcome}" for outcome, n in sorted(outcomes.items()))
    rows.add(
        f"census of one state message, {len(specs)} bits",
        "at most 30 s",
        f"{took_s:.1f} s ({seen})",
    )


def whole_programs(rows: Rows, every: int) -> None:
    """The same trials on bare cores and on whole node programs, in turns."""
    cores_s = programs_s = 0.0
    same = []
    with SimBackend() as backend:
        members = _Pausing(
            backend.launch(Spec(topology=Topology.gossip_only(3), rules=STEPPED, ticks=False))
        )
        for spec in _bits(Setup())[::every]:
            began = time.process_time()
            outcome = _played(spec).outcome
            between = time.process_time()
            same.append(members.prove_clean() and play_steps(members, spec).outcome is outcome)
            cores_s += between - began
            programs_s += time.process_time() - between
    measured = f"{programs_s / cores_s:.1f}x the time, {sum(same)} of {len(same)} outcomes alike"
    rows.add("whole node programs instead of cores", "all alike", measured, ok=all(same))


class _Pausing(ClusterMembers):
    def _settle(self) -> None:
        """Wait on virtual time, which is cheaper than asking the nodes whether they are done."""
        self._seen = None
        self.backend.clock.pause(0.6)


def controls(rows: Rows, count: int) -> None:
    """Run control trials with every defence on, over seeds and both directions.

    Any detection is a false alarm.
    """
    alarms: list[str] = []
    began = time.process_time()
    for seed in range(4):
        setup = Setup(nodes=3 + 3 * (seed % 2), defences=tuple(sorted(GROUPS["all"])), seed=seed)
        for number in range(count // 4):
            alarms += _control(setup, number)
    took_s = time.process_time() - began
    rows.add(
        f"false alarms in {count:,} control trials",
        "0",
        f"{len(alarms)} in {took_s:.0f} s {alarms[:2] or ''}",
        ok=not alarms,
    )


def _control(setup: Setup, number: int) -> list[str]:
    caller, callee = (
        number % setup.nodes,
        (number + 1 + number // setup.nodes % (setup.nodes - 1)) % setup.nodes,
    )
    way, kind = (("up", "state"), ("down", "state"), ("up", "digest"))[number % 3]
    flip = f"1/gossip-{caller + 1}:gossip-{callee + 1}/{way}/{kind}/0/sender/{number % 128}/control"
    trial = _played(TrialSpec(id=f"c{number}", flips=(flip,), setup=setup))
    return [] if trial.outcome is Outcome.MASKED else [f"{flip}: {trial.outcome}, {trial.why}"]


def _played(spec: TrialSpec) -> Trial:
    setup = spec.setup
    return play_steps(CoreMembers(setup.nodes, defences=setup.defences, seed=setup.seed), spec)


def _bits(setup: Setup) -> list[TrialSpec]:
    plan = census(record_message(MESSAGE, setup), setup)
    return [spec for spec in plan.trials() if not all(flip.control for flip in spec.parsed())]


def merged(nodes: int, *, seconds: float) -> float:
    """Microseconds of CPU for each entry that is merged
    in a sound cluster of gossip nodes alone.
    """
    net = Cores(Topology.gossip_only(nodes), rules=Rules(), seed=1)
    net.loop.run_until(1.0)
    before, began = _marks(net), time.process_time()
    net.loop.run_until(1.0 + seconds)
    return 1e6 * (time.process_time() - began) / (_marks(net) - before)


def _marks(net: Cores) -> int:
    return sum(host.core.view.mark for host in net.hosts.values())


if __name__ == "__main__":
    sys.exit(main())
