"""Judge a run of July 2008: from observations to expectations and comparison. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.journal.records import Expectation, Table, Trial
from straybit.outcome import Outcome
from straybit.scenarios.run import Stored
from straybit.scenarios.scenario import comparison_table


def expectations(
    trial: Trial,
    noticed: Sequence[float | None],
    found: Sequence[Stored],
    *,
    through: float,
    verified: float,
) -> tuple[Expectation, ...]:
    """Return what a cluster that withstands the flips must show.

    `noticed` has the seconds from sending each flip to its first detection,
    None if nothing detected it.
    `through` and `verified` are shares of successful requests in the worse region:
    of the whole run, and at its end.
    """
    caught = [seconds for seconds in noticed if seconds is not None]
    in_time = [seconds for seconds in caught if seconds <= trial.budgets["detected"]]
    steady_s = trial.phases.recovered_s
    limit_s = trial.budgets["staged" if trial.sticky else "recovered"]
    by = f" by {', '.join(trial.detected_by)}" if trial.detected_by else ""
    lost = sum(stored.verdict in {"wrong", "lost"} for stored in found)
    unread = sum(stored.verdict == "error" for stored in found)
    all_detected = len(in_time) == len(trial.flips) and not trial.by_luck
    contained = trial.outcome in {Outcome.DETECTED, Outcome.MASKED, Outcome.DEGRADED}
    recovered = steady_s is not None and steady_s <= limit_s
    took = "never" if steady_s is None else f"after {steady_s:.1f} s, budget {limit_s:g} s"
    rows = (
        (
            "a defence detects every flip in time",
            all_detected,
            f"{len(caught)} of {len(trial.flips)} detected{by}",
        ),
        ("no server accepts a wrong value", contained, trial.why),
        (
            "every request succeeds in each region",
            through == 1,
            f"{through:.0%} in the worse region",
        ),
        ("the cluster is steady again within budget", recovered, took),
        ("every request succeeds at the end", verified == 1, f"{verified:.0%} in the worse region"),
        (
            "no acknowledged object is lost",
            _intact(found),
            f"{lost} of {len(found)} lost, {unread} could not be read",
        ),
    )
    return tuple(Expectation(text=text, met=met, detail=detail) for text, met, detail in rows)


def comparison(
    trial: Trial, found: Sequence[Stored], *, down: bool, down_again: bool, restored: bool
) -> Table:
    """Return what must happen in an undefended cluster for it to have failed as in 2008."""
    rows = (
        ("servers accept wrong state and pass it on", trial.outcome is Outcome.SPREAD),
        ("the wrong state survives a restart", trial.sticky),
        ("almost no request succeeds, in any region, for at least 5 s", down),
        ("restarting every server, one by one, does not help", down_again),
        ("stopping all servers, clearing their state and restoring in stages helps", restored),
        ("no object is lost", _intact(found)),
    )
    return comparison_table("July 2008", rows)


def _intact(found: Sequence[Stored]) -> bool:
    return bool(found) and all(stored.verdict == "right" for stored in found)
