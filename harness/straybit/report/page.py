"""report.html: a single file without scripts or network access, made from a result alone."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from typing import Any

import msgspec

from straybit.journal.records import Trial
from straybit.journal.result import RunResult, Series
from straybit.report import facts, figures, values
from straybit.report.history import HISTORY, list_moments
from straybit.report.picture import picture_of
from straybit.report.template import template
from straybit_faults.receipt import Receipt

FULL_LIMIT = 12
"""Number of trials of a run that are shown in full: the first of each group, worst group first."""
ROWS_LIMIT = 500
"""Number of lines of a log, or rows of a table, that are shown; result.json has all."""
MAX_SHOWN_CHANGES = 12
"""Maximum number of changed values that are shown for one trial."""


class ShownGroup(msgspec.Struct, frozen=True):
    """A group of similar trials.

    If `is_full` is true, the page shows `first` in detail. Of `others`, it shows only the flips.
    `replay` is the command that repeats `first`, or empty if that equals the run's command.
    `alike` is true if the replay commands of the trials differ only in their flip ids.
    """

    first: Trial
    count: int
    is_full: bool
    changes: tuple[tuple[Receipt, values.ChangedValue | None, tuple[values.DumpRow, ...]], ...]
    others: Sequence[Trial]
    replay: str
    alike: bool


def report_html(result: RunResult) -> str:
    """Return the page. The same result gives the same bytes."""
    return template("run.html.j2").render(
        result=result,
        runs=[_run_context(run) for run in facts.runs_of(result)],
        not_tested=facts.not_tested(result),
        facts=facts,
        recovered=figures.recovered,
        rows_limit=ROWS_LIMIT,
    )


def _run_context(run: RunResult) -> dict[str, Any]:
    trials = figures.counted(run)
    groups = facts.group_trials(run)
    worst = [trial for group in groups for trial in group if trial.outcome is groups[0][0].outcome]
    clients = facts.clients_table(run)
    return {
        "result": run,
        "picture": picture_of(run, worst),
        "worst": worst,
        "moments": list_moments(run) if run.timeline else (),
        "clients": clients,
        "tables": [table for table in run.tables if table is not clients],
        "trials": len(trials),
        "noticed": _detection_shares(run, trials),
        "quiet": [
            name for name in run.defences if not any(name in trial.detected_by for trial in trials)
        ],
        "timings": figures.timings(run),
        "success": _success_charts(run),
        "phases": [(phase, figures.budget_of(phase.name, run.budgets)) for phase in run.timeline],
        "history": HISTORY.get(run.scenario),
        "groups": [
            _show_group(run, group, is_full=number < FULL_LIMIT)
            for number, group in enumerate(groups)
        ],
    }


def _detection_shares(run: RunResult, trials: Sequence[Trial]) -> list[tuple[str, figures.Share]]:
    """Return the share of trials that each check detected, then the share that none did."""
    counts = Counter(name for trial in trials for name in {*trial.detected_by})
    defences_first = sorted(counts, key=lambda name: (name not in run.defences, name))
    rows = [(name, counts[name]) for name in defences_first]
    rows.append(("nobody", sum(not trial.detected_by for trial in trials)))
    return [(name, figures.Share(count, len(trials))) for name, count in rows]


def _success_charts(run: RunResult) -> dict[str, Any] | None:
    """Return the data for the charts of requests: a curve per region, the axis, and the flips."""
    requests = run.measurements.requests
    if not requests:
        return None
    bin_s = run.measurements.bin_s
    starts = [series.at_s[0] for series in requests.values()]
    starts += [phase.at_s for phase in run.timeline]
    ends = [series.at_s[-1] + bin_s for series in requests.values()]
    ends += [phase.until_s for phase in run.timeline]
    low = min(0.0, *starts)
    high = max(low + bin_s, *ends)
    flip_percentages = {round(100 * (at - low) / (high - low), 1) for at in figures.flips_sent(run)}
    return {
        "charts": [_region_chart(region, series, bin_s) for region, series in requests.items()],
        "span": (low, high),
        "ticks": choose_ticks(low, high),
        "flips": sorted(flip_percentages),
    }


def _region_chart(region: str, series: Series, bin_s: float) -> dict[str, Any]:
    return {
        "region": region,
        "curve": _draw_steps(series, bin_s),
        "lost": _draw_losses(series, bin_s),
        "down": figures.outage(series, bin_s),
        "ok": sum(series.ok),
        "total": sum(series.total),
    }


def _show_group(run: RunResult, group: Sequence[Trial], *, is_full: bool) -> ShownGroup:
    first = group[0]
    receipts = first.receipts[:MAX_SHOWN_CHANGES] if is_full else ()
    command = facts.replay_command(run, first)
    without_flips = {
        facts.replay_command(run, trial).replace(" ".join(trial.flips), "FLIP") for trial in group
    }
    return ShownGroup(
        first=first,
        count=len(group),
        is_full=is_full,
        changes=tuple(
            (receipt, values.change_of(receipt), values.rows_of(receipt)) for receipt in receipts
        ),
        others=group[1:] if is_full else group,
        replay="" if command == (run.replay or run.command) else command,
        alike=len(without_flips) == 1,
    )


def _draw_steps(series: Series, bin_s: float) -> str:
    """Return an SVG path of steps, with gaps where a bin has no requests.

    Its units are those of templates/charts.html.j2.
    """
    parts: list[str] = []
    drawn_to: float | None = None
    for at, ok, total in series.bins:
        height = 99 - 98 * ok / total
        is_adjacent = drawn_to is not None and abs(drawn_to - at) < 1e-6
        line_or_move = "L" if is_adjacent else "M"
        drawn_to = at + bin_s
        parts.append(f"{line_or_move}{at:g} {height:g}L{drawn_to:g} {height:g}")
    return "".join(parts)


def _draw_losses(series: Series, bin_s: float) -> str:
    """Return the area of failed requests. Neighbouring bins touch, so that no seam is visible."""
    return "".join(
        f"M{at:g} 0H{at + bin_s:g}V{99 - 98 * ok / total:g}H{at:g}Z"
        for at, ok, total in series.bins
        if ok < total
    )


def choose_ticks(low: float, high: float) -> list[float]:
    """Return about six round numbers from `low` to `high`."""
    rough = (high - low) / 6
    power = 10 ** math.floor(math.log10(rough))
    step = next(power * factor for factor in (1, 2, 5, 10) if power * factor >= rough)
    return [step * n for n in range(math.ceil(low / step), math.floor(high / step) + 1)]
