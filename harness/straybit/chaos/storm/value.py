"""The arguments of a storm."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import NoReturn

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.plan import Step
from straybit.chaos.site import FaultValue, Site
from straybit.chaos.storm.kinds import KINDS
from straybit.inputs.units import parse_duration
from straybit_faults.flip import Flip, FlipIdError

DEFAULT_SECONDS = 600.0
HOLD_S = (1, 5, 12)
"""The default durations of a storm's faults, in seconds.

They are shorter than most timeouts, longer than an election, and longer than a client waits.
"""

Plan = Sequence[Step | FaultValue | Flip]


@dataclass(frozen=True)
class Storm:
    """Many short rounds of faults, each followed by a recovery and a check of the data.

    No round of faults begins after `seconds`, or after that many `rounds`. The default is 600 s.
    Each round must recover within `recover_within_s`, by default the budget `recovered`.
    `nodes` names the services or groups to hit, by default those that the description is about.
    `faults` replaces `Kill`, `Pause`, `Isolate`, `Split`, `OneWayCut` and `PacketLoss`,
    and `also` adds to them. The storm aims a class, such as `PowerLoss`, by itself.
    A complete fault, such as a `BitFlip`, gets rounds of its own.
    Each fault lasts for one of the times in `hold_s`. Without that argument, the storm adds
    many quick kills, and may end the first fault of a kind once the leader has been replaced.
    With a `plan`, nothing is drawn: each round has these steps, or those that a function returns.
    Raises FlipIdError for an impossible argument.
    """

    seconds: float | str | None = None
    _: KW_ONLY
    recover_within_s: float | str | None = None
    rounds: int | None = None
    nodes: str | Sequence[str] | None = None
    faults: Sequence[type | FaultValue | Flip] | None = None
    also: Sequence[type | FaultValue | Flip] = ()
    hold_s: Sequence[float] = HOLD_S
    plan: Plan | Callable[[], Plan] | None = None

    def __post_init__(self) -> None:
        self._check_lists()
        times = [("seconds", self.seconds), ("recover_within_s", self.recover_within_s)]
        for name, value in times:
            if value is not None:
                _check_time(name, value)
        if not self.hold_s or not all(map(_is_time, self.hold_s)):
            raise FlipIdError(f"hold_s must list seconds, such as [5, 40], not {self.hold_s!r}")
        if self.rounds is not None and (type(self.rounds) is not int or self.rounds < 1):
            raise FlipIdError(f"rounds must be a whole number above 0, not {self.rounds!r}")
        for fault in self.named_faults:
            _check_fault(fault)
        if self.rounds and self.rounds < len(self.named_faults):
            raise FlipIdError(f"rounds={self.rounds} is too few; each named fault needs a round")

    def _check_lists(self) -> None:
        is_function = callable(self.plan) and not isinstance(self.plan, type)
        plan = None if is_function else self.plan
        if not isinstance(self.nodes, Collection | None):
            raise FlipIdError(f"nodes must name services or groups, and cannot be {self.nodes!r}")
        lists = {"faults": self.faults, "also": self.also, "hold_s": self.hold_s, "plan": plan}
        for name, value in lists.items():
            if not isinstance(value, list | tuple | None):
                raise FlipIdError(f"{name} must be a list; put it in square brackets")
        for name, choice in {"nodes": self.nodes, "faults": self.faults, "plan": plan}.items():
            if choice is not None and not choice:
                raise FlipIdError(f"{name} is empty; leave it out for the default")
        if self.plan and (self.nodes or self.named_faults or self.hold_s != HOLD_S):
            raise FlipIdError("a storm with a plan draws nothing; leave out nodes, faults, hold_s")

    @property
    def named_faults(self) -> list[type | FaultValue | Flip]:
        """The faults that the test has passed to the storm in `faults` or `also`."""
        return [*(self.also or ()), *(self.faults or ())]

    def bind(self, site: Site) -> NoReturn:
        """Raise UnsupportedError, because a storm cannot share a trial with other faults."""
        raise UnsupportedError(
            "pass a Storm alone to cluster.trial; other faults join it with Storm(also=[...])"
        )


def _is_time(value: object) -> bool:
    return isinstance(value, int | float) and 0 < value < math.inf


def _check_time(name: str, value: float | str) -> None:
    try:
        seconds = parse_duration(value) if isinstance(value, str) else value
    except ValueError as error:
        raise FlipIdError(f"{name}: {error}") from None
    if not _is_time(seconds):
        raise FlipIdError(f'{name} must be a time above 0, such as 30 or "2m", not {value!r}')


def _check_fault(fault: object) -> None:
    is_usable = fault in KINDS if isinstance(fault, type) else isinstance(fault, FaultValue | Flip)
    if not is_usable:
        classes = ", ".join(kind.name for kind in KINDS.values())
        raise FlipIdError(
            f"a storm cannot aim {getattr(fault, '__name__', repr(fault))}. Pass a fault with "
            f"all its arguments, or import one of these classes from straybit: {classes}"
        )
