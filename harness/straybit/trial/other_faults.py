"""The faults of a trial that are not flips, as its phases see them."""

from __future__ import annotations

import msgspec


class FaultEnd(msgspec.Struct, frozen=True):
    """The end of a fault, such as `the pause of db`, at a monotonic time."""

    fault: str
    at: float


class OtherFaults:
    """The trial's own host faults, and the faults that the test applies while it runs.

    This base class has none.
    """

    names: tuple[str, ...] = ()
    """The trial's own host faults, as a test writes them."""
    hosts: tuple[str, ...] = ()
    """The services that they hit."""

    def apply(self) -> None:
        """Apply the trial's own host faults."""

    def await_effect(self, budget_s: float) -> str:
        """Wait until they show. Return why a recovery from them cannot be timed, or ""."""
        return ""

    def revert(self) -> None:
        """Remove them, without waiting for services to work; safe to call twice."""

    def first_end(self) -> FaultEnd | None:
        """Return the end of the first fault that has ended since `apply`."""
        return None

    def settle(self) -> None:
        """Record that the trial has measured the recovery from all faults that have ended."""
