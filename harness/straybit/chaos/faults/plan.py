"""The plan of a trial: which faults begin when, and how long they last."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

import msgspec

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.flips import AT_WRITE, require_flips
from straybit.chaos.faults.link_fault import LinkFault
from straybit.chaos.faults.write_flip import WriteFlip
from straybit.chaos.site import FaultValue, Site
from straybit_faults.flip import Flip, FlipIdError, ToxicAim

LEAD_IN_S = 1.0
"""How long the workload runs before each node's turn in a rolling restart."""


class Step(msgspec.Struct, frozen=True, repr_omit_defaults=True):
    """A fault that begins `at_s` seconds after the start of its trial, and lasts `for_s` seconds.

    By default, it lasts until the end of the trial's block, and of all other steps.
    Steps run while the trial watches, and the rest of them at the end of its block.
    A step that is late delays all later ones, so that the times between them never shrink.

    With `when_back=True`, it waits until the steps before it are over, and the probes pass once,
    or until twice the budget `recovered` is used up. Its time and all later ones count from then.
    """

    fault: FaultValue | Flip
    at_s: float = 0.0
    for_s: float | None = None
    when_back: bool = False

    def __post_init__(self) -> None:
        for seconds in (self.at_s, 0 if self.for_s is None else self.for_s):
            if not isinstance(seconds, int | float) or not 0 <= seconds < math.inf:
                raise FlipIdError(f"at_s and for_s must be seconds, 0 or more, not {seconds!r}")


@dataclass(frozen=True)
class BoundStep:
    """One fault on a running cluster, with when it begins in its trial and how long it lasts."""

    fault: Fault
    at_s: float = 0.0
    for_s: float | None = None
    part: int = 0
    """The number of the plan's part. Each step with `when_back` begins a new one."""
    turn: int = 0
    """The step's position in its series, if its fault `takes_turns`."""

    @property
    def is_timed(self) -> bool:
        """Whether the fault begins or ends at a set time, and not with its trial's `with` block."""
        return self.at_s > 0 or self.for_s is not None or self.part > 0


def bind_plan(values: Iterable[Step | FaultValue | Flip], site: Site) -> list[BoundStep]:
    """Turn the faults that a test passes to a trial into a schedule of faults on a cluster."""
    plan: list[BoundStep] = []
    part = 0
    for value in values:
        step = value if isinstance(value, Step) else Step(value)
        if step.when_back:
            plan = list(map(_with_end, plan))
            part += 1
        for fault in bind(step.fault, site):
            if fault.takes_turns:
                turn = sum(one.fault.takes_turns and one.part == part for one in plan)
                plan.append(BoundStep(fault, step.at_s or LEAD_IN_S, step.for_s or 0.0, part, turn))
                continue
            for_s = 0.0 if step.for_s is None and fault.ends_at_once else step.for_s
            plan.append(BoundStep(fault, step.at_s, for_s, part))
    _require_rolls_alone(plan)
    return plan


def _require_rolls_alone(plan: Sequence[BoundStep]) -> None:
    rolls = {step.part: step.fault for step in plan if step.fault.takes_turns}
    for step in plan:
        if step.part in rolls and not step.fault.takes_turns:
            raise FlipIdError(
                f"{rolls[step.part].name} waits for a healthy cluster, so {step.fault.name} must "
                "come before or after it; put the later one in a Step with when_back=True"
            )


def _with_end(step: BoundStep) -> BoundStep:
    if step.for_s is None and not (step.fault.comes_last or step.fault.damage):
        raise FlipIdError(
            f"a step with when_back waits for the end of {step.fault.name}, which has none; "
            "put that in a Step with for_s"
        )
    return replace(step, for_s=step.for_s or 0.0)


def bind(value: FaultValue | Flip, site: Site) -> list[Fault]:
    """Turn a fault as a test writes it, such as `Kill("db")`, into faults for a given cluster.

    Raises FlipIdError if the cluster cannot have them.
    """
    if isinstance(value, type):
        raise FlipIdError(f"{value.__name__} is a class; write {value.__name__}(...)")
    effects = value.bind(site) if isinstance(value, FaultValue) else bind_flip(value)
    faults = [effects] if isinstance(effects, Fault) else list(effects)
    for fault in faults:
        site.require_described(fault.services)
        fault.kind = name_of_kind(value)
    return faults


def name_of_kind(value: FaultValue | Flip) -> str:
    """Return the name with which a test creates a fault, such as `Kill` or `BitFlip`."""
    if isinstance(value, Flip):
        is_toxic = isinstance(value.aim, ToxicAim) and value.aim != AT_WRITE
        return "Toxic" if is_toxic else "BitFlip"
    return type(value).__name__


def bind_flip(flip: object) -> Fault:
    """Return the fault object with which a trial applies a given flip.

    This is no method of `Flip`, because the proxy's package must not import the harness.
    """
    require_flips([flip])
    assert isinstance(flip, Flip)
    return WriteFlip(flip) if flip.aim == AT_WRITE else LinkFault(flip)
