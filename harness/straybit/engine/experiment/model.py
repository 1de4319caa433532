"""The roles in an experiment: a planner chooses probes, a driver runs them, a judge concludes.

Each command defines its own types for a fault (`F`), for what one run showed (`O`),
and for the result of a probe (`R`).
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Generic, Protocol, TypeVar

F = TypeVar("F")
O = TypeVar("O")  # noqa: E741 - the initial of "observation", like the other two
R = TypeVar("R")
O_co = TypeVar("O_co", covariant=True)
O_contra = TypeVar("O_contra", contravariant=True)
R_co = TypeVar("R_co", covariant=True)
R_contra = TypeVar("R_contra", contravariant=True)


@dataclass(frozen=True)
class Probe(Generic[F]):
    """One fault, and the subject that runs with it: a test, a command or a system."""

    subject: str
    fault: F


Attempts = Generator[Probe[F], O, R]
"""A generator that yields probes, receives an observation for each, and returns a result."""


class Planner(Protocol[F, R_contra]):
    """Chooses faults. It neither runs nor judges them."""

    def __call__(self, so_far: Sequence[R_contra], /) -> Iterable[Probe[F]]:
        """Yield probes lazily. `so_far` has the earlier results, and grows as probes finish."""


class Driver(Protocol[F, O_co]):
    """Runs subjects. It neither chooses faults nor judges them."""

    def run(self, probe: Probe[F], /) -> O_co:
        """Run the subject once with the fault, and restore it if the fault disturbed it."""


class Judge(Protocol[F, O_contra, R_co]):
    """Decides what a fault did. It runs nothing itself, but asks the loop for each run."""

    def __call__(self, probe: Probe[F], /) -> Attempts[F, O_contra, R_co]:
        """Yield the probe, or a variant of it, as often as the result needs; see `confirm`."""


class Executor(Protocol):
    """Decides where and when probes run. `settle` runs one probe to its final result."""

    def __call__(
        self, settle: Callable[[Probe[F]], R], probes: Iterable[Probe[F]], /
    ) -> Iterator[R]:
        """Yield the result of each probe as soon as it is known, in any order."""
