"""Choose the faulty balancer of June 2008 and the writes that it damages, from topology and seed.

Pure.
"""

from __future__ import annotations

import random
from collections import Counter

import msgspec

from straybit.workload.checked_client import BUCKET
from straybit.workload.s3_clients import MODES
from straybit_faults.draw import Draw, draw
from straybit_faults.wire import Direction
from straybit_nodes.topology import ServiceKind, Topology

RATE = 0.5
"""Share of the bodies that the faulty balancer damages,
high enough that `WRITES` are nearly always enough.
"""
CONTROL_RATE = 0.1
"""Share of the bodies that are controls: treated in the same way, but not changed."""
WRITES = 240
"""Minimum number of writes.

Every third acknowledged one is read back, which makes more than 300 requests.
The number is kept low because a demo has one minute for four runs.
"""
DAMAGED = 24
DAMAGED_PER_MODE = 2
COVERED = 12
"""Minimum number of damaged writes with a checksum:
enough for `bad-digest-alarm` at any share of the traffic.
"""
CONTROLS = 2
SIZES = (256, 4096)
"""Minimum and maximum size of an object, in bytes."""


class PlannedWrite(msgspec.Struct, frozen=True):
    """One PUT of `size` bytes to `key`, in `mode`, through `balancer`.

    `verdict` is `hit`, `control` or `pass`.
    """

    key: str
    mode: str
    balancer: str
    size: int
    verdict: str = "pass"

    @property
    def identity(self) -> str:
        """The request's name in receipts and logs."""
        return f"PUT /{BUCKET}/{self.key}"


class JunePlan(msgspec.Struct, frozen=True):
    """`balancer` is the faulty one; `writes` are in the order in which they start."""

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
        """Return what a dry run prints."""
        head = (
            f"{self.balancer} damages a {self.unit} of {len(self.damaged)} of "
            f"{len(self.writes)} writes"
        )
        return (head, *(self._line(write) for write in self.damaged))

    def _line(self, write: PlannedWrite) -> str:
        drawn = self.drawn(write)
        change = f"bit {drawn.bit()}" if self.unit == "bit" else f"mask {drawn.mask():#04x}"
        return (
            f"{write.identity} ({write.mode}): "
            f"byte {drawn.byte(write.size)} of {write.size}, {change}"
        )


class JuneMinimums(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers of writes that a plan must reach.

    `covered` counts damaged writes with a checksum.
    """

    writes: int = WRITES
    damaged: int = DAMAGED
    damaged_per_mode: int = DAMAGED_PER_MODE
    covered: int = COVERED
    controls: int = CONTROLS


MINIMUMS = JuneMinimums()


def june_plan(
    topology: Topology, seed: int, *, unit: str = "byte", at_least: JuneMinimums = MINIMUMS
) -> JunePlan:
    """Draw the faulty balancer, and enough writes that some are damaged in every mode.

    `unit` is `byte`, as Amazon said, or `bit`, as some reports said.
    """
    rng = random.Random(f"june-2008/{seed}")
    balancers = [s.name for s in topology.services() if s.kind is ServiceKind.BALANCER]
    faulty = rng.choice(balancers)
    writes: list[PlannedWrite] = []
    while len(writes) < at_least.writes or not _has_enough_damage(writes, at_least):
        number = len(writes) // len(balancers)
        for balancer in balancers:
            mode = list(MODES)[number % len(MODES)]
            write = PlannedWrite(f"{mode}/{balancer}-{number}", mode, balancer, rng.randint(*SIZES))
            if balancer == faulty:
                verdict = draw(seed, Direction.UP, write.identity).verdict(RATE, CONTROL_RATE)
                write = msgspec.structs.replace(write, verdict=verdict)
            writes.append(write)
    return JunePlan(faulty, seed, unit, tuple(writes))


def _has_enough_damage(writes: list[PlannedWrite], at_least: JuneMinimums) -> bool:
    hit = Counter(write.mode for write in writes if write.verdict == "hit")
    covered = sum(hit[mode.name] for mode in MODES.values() if mode.checksum)
    spread = all(hit[mode] >= at_least.damaged_per_mode for mode in MODES)
    controls = sum(write.verdict == "control" for write in writes)
    return (
        hit.total() >= at_least.damaged
        and covered >= at_least.covered
        and spread
        and controls >= at_least.controls
    )
