"""Judge a run of the July 2008 scenario, and compare it with the incident."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.journal.records import Expectation, Table, Trial
from straybit.outcome import Outcome
from straybit.search.ledger_client import Stored
from straybit.search.scenarios.scenario import comparison_table


def expectations(
    trial: Trial,
    detection_delays: Sequence[float | None],
    scanned: Sequence[Stored],
    *,
    overall_success: float,
    final_success: float,
) -> tuple[Expectation, ...]:
    """Return the expectations that a cluster must meet to withstand the flips.

    `detection_delays` has the seconds from sending each flip to its first detection,
    or None for a flip that was not detected.
    `scanned` has the result of reading back every acknowledged object.
    `overall_success` is the worse region's success rate during the whole run.
    `final_success` is the same rate during the final check.
    """
    is_contained = trial.outcome in {Outcome.DETECTED, Outcome.MASKED, Outcome.DEGRADED}
    lost = sum(stored.verdict in {"wrong", "lost"} for stored in scanned)
    unreadable = sum(stored.verdict == "error" for stored in scanned)
    return (
        _expect_detection(trial, detection_delays),
        Expectation(text="no server accepts a wrong value", met=is_contained, detail=trial.why),
        _expect_full_success("every request succeeds in each region", overall_success),
        _expect_recovery(trial),
        _expect_full_success("every request succeeds at the end", final_success),
        Expectation(
            text="no acknowledged object is lost",
            met=_all_intact(scanned),
            detail=f"{lost} of {len(scanned)} lost, {unreadable} could not be read",
        ),
    )


def _expect_detection(trial: Trial, detection_delays: Sequence[float | None]) -> Expectation:
    delays = [seconds for seconds in detection_delays if seconds is not None]
    in_time = [seconds for seconds in delays if seconds <= trial.budgets["detected"]]
    detail = f"{len(delays)} of {len(trial.flips)} detected"
    if trial.detected_by:
        detail += f" by {', '.join(trial.detected_by)}"
    met = len(in_time) == len(trial.flips) and not trial.by_luck
    return Expectation(text="a defence detects every flip in time", met=met, detail=detail)


def _expect_full_success(text: str, success_rate: float) -> Expectation:
    detail = f"{success_rate:.0%} in the worse region"
    return Expectation(text=text, met=success_rate == 1, detail=detail)


def _expect_recovery(trial: Trial) -> Expectation:
    text = "the cluster is steady again within budget"
    recovered_s = trial.phases.recovered_s
    if recovered_s is None:
        return Expectation(text=text, met=False, detail="never")
    budget_s = trial.budgets["staged" if trial.sticky else "recovered"]
    detail = f"after {recovered_s:.1f} s, budget {budget_s:g} s"
    return Expectation(text=text, met=recovered_s <= budget_s, detail=detail)


def comparison(
    trial: Trial, scanned: Sequence[Stored], *, down: bool, down_again: bool, restored: bool
) -> Table:
    """Return the table of what happened in July 2008, and whether this run repeated it."""
    rows = (
        ("servers accept wrong state and pass it on", trial.outcome is Outcome.SPREAD),
        ("the wrong state survives a restart", trial.sticky),
        ("almost no request succeeds, in any region, for at least 5 s", down),
        ("restarting every server, one by one, does not help", down_again),
        ("stopping all servers, clearing their state and restoring in stages helps", restored),
        ("no object is lost", _all_intact(scanned)),
    )
    return comparison_table("July 2008", rows)


def _all_intact(scanned: Sequence[Stored]) -> bool:
    return bool(scanned) and all(stored.verdict == "right" for stored in scanned)
