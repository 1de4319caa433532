"""What one attempt of a test has found, reduced to what its row in the table needs."""

from __future__ import annotations

import msgspec


class StormCoverage(msgspec.Struct, frozen=True, kw_only=True):
    """Of the `kinds` of fault that a test's storms draw from, `reached` took effect."""

    reached: int
    kinds: int


class AttemptSummary(msgspec.Struct, frozen=True, kw_only=True):
    """One attempt of a test. `data` and `recovery` are its cells if the test has no other run.

    Rates count `harms`, which happened to data, and `setbacks`, which happened to the recovery.
    Neither contains a number.
    """

    status: str
    has_verdict: bool = True
    saw_harm: bool = False
    has_unread_data: bool = False
    faults: tuple[str, ...] = ()
    phrases: tuple[str, ...] = ()
    """The faults of each trial in words, such as `the kill of db`."""
    data: str = ""
    recovery: str = ""
    harms: tuple[str, ...] = ()
    setbacks: tuple[str, ...] = ()
    recovered_s: float | None = None
    longest_outage_s: float | None = None
    storm: StormCoverage | None = None
    """None without a storm, or if a failure or an interruption has ended one."""
