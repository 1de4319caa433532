"""Choose the faulty balancer of the June 2008 scenario, and the writes that it damages."""

from __future__ import annotations

import random
from collections import Counter

import msgspec

from straybit.chaos.workload.s3_clients import MODES
from straybit.search.ledger_client import BUCKET
from straybit.targets.reference.service_names import names_of_kind
from straybit_faults.draw import Draw, draw
from straybit_faults.wire import Direction
from straybit_nodes.topology import ServiceKind, Topology

DAMAGE_RATE = 0.5
"""Fraction of request bodies that the faulty balancer damages.

At this rate, `MIN_WRITES` writes nearly always satisfy the minimums below.
"""
CONTROL_RATE = 0.1
"""Fraction of request bodies that are controls: handled like damaged ones, but left intact."""
MIN_WRITES = 240
"""Minimum number of writes.

Every third acknowledged write is read back, for a total of more than 300 requests.
The number is kept low because the demo must complete four runs in one minute.
"""
MIN_DAMAGED = 24
MIN_DAMAGED_PER_MODE = 2
MIN_DAMAGED_WITH_CHECKSUM = 12
"""Minimum number of damaged writes with a checksum.

This is enough to trigger `bad-digest-alarm`, regardless of the balancer's share of the traffic.
"""
MIN_CONTROLS = 2
OBJECT_BYTES_RANGE = (256, 4096)
"""Minimum and maximum size of an object, in bytes."""


class PlannedWrite(msgspec.Struct, frozen=True):
    """A PUT of `size` bytes to `key`, sent through `balancer` with the client mode `mode`.

    `verdict` is the proxy's decision: `hit` (damage the body), `control` or `pass`.
    """

    key: str
    mode: str
    balancer: str
    size: int
    verdict: str = "pass"

    @property
    def identity(self) -> str:
        """The string that identifies the request in receipts and logs."""
        return f"PUT /{BUCKET}/{self.key}"


class JunePlan(msgspec.Struct, frozen=True):
    """The faulty `balancer`, and all `writes` in the order in which they start."""

    balancer: str
    seed: int
    unit: str
    writes: tuple[PlannedWrite, ...]

    @property
    def damaged(self) -> tuple[PlannedWrite, ...]:
        """Writes whose bodies are damaged."""
        return tuple(write for write in self.writes if write.verdict == "hit")

    @property
    def controls(self) -> tuple[PlannedWrite, ...]:
        """Writes that are treated like damaged ones, but not changed."""
        return tuple(write for write in self.writes if write.verdict == "control")

    def drawn(self, write: PlannedWrite) -> Draw:
        """Return which byte of the body is changed, and how."""
        return draw(self.seed, Direction.UP, write.identity)

    def lines(self) -> tuple[str, ...]:
        """Return the lines that a dry run prints."""
        summary = (
            f"{self.balancer} damages a {self.unit} of {len(self.damaged)} of "
            f"{len(self.writes)} writes"
        )
        return (summary, *(self._describe_damage(write) for write in self.damaged))

    def _describe_damage(self, write: PlannedWrite) -> str:
        drawn = self.drawn(write)
        change = f"bit {drawn.bit()}" if self.unit == "bit" else f"mask {drawn.mask():#04x}"
        return (
            f"{write.identity} ({write.mode}): "
            f"byte {drawn.byte(write.size)} of {write.size}, {change}"
        )


class JuneMinimums(msgspec.Struct, frozen=True, kw_only=True):
    """The minimum number of writes of each kind in a plan.

    `covered` counts damaged writes with a checksum.
    """

    writes: int = MIN_WRITES
    damaged: int = MIN_DAMAGED
    damaged_per_mode: int = MIN_DAMAGED_PER_MODE
    covered: int = MIN_DAMAGED_WITH_CHECKSUM
    controls: int = MIN_CONTROLS


MINIMUMS = JuneMinimums()


def june_plan(
    topology: Topology, seed: int, *, unit: str = "byte", at_least: JuneMinimums = MINIMUMS
) -> JunePlan:
    """Pick the faulty balancer at random, and plan enough writes to damage some in every mode.

    `unit` is how much of a body is damaged: a `byte` (per Amazon) or a `bit` (per some reports).
    """
    rng = random.Random(f"june-2008/{seed}")
    balancers = names_of_kind(topology, ServiceKind.BALANCER)
    faulty = rng.choice(balancers)
    writes: list[PlannedWrite] = []
    while len(writes) < at_least.writes or not _has_enough_trials(writes, at_least):
        round_number = len(writes) // len(balancers)
        for balancer in balancers:
            mode = list(MODES)[round_number % len(MODES)]
            size = rng.randint(*OBJECT_BYTES_RANGE)
            write = PlannedWrite(f"{mode}/{balancer}-{round_number}", mode, balancer, size)
            if balancer == faulty:
                drawn = draw(seed, Direction.UP, write.identity)
                verdict = drawn.verdict(DAMAGE_RATE, CONTROL_RATE)
                write = msgspec.structs.replace(write, verdict=verdict)
            writes.append(write)
    return JunePlan(faulty, seed, unit, tuple(writes))


def _has_enough_trials(writes: list[PlannedWrite], at_least: JuneMinimums) -> bool:
    damaged_by_mode = Counter(write.mode for write in writes if write.verdict == "hit")
    with_checksum = sum(damaged_by_mode[mode.name] for mode in MODES.values() if mode.checksum)
    controls = sum(write.verdict == "control" for write in writes)
    return (
        damaged_by_mode.total() >= at_least.damaged
        and with_checksum >= at_least.covered
        and all(damaged_by_mode[mode] >= at_least.damaged_per_mode for mode in MODES)
        and controls >= at_least.controls
    )
