"""report.html: one file without scripts or network access, made from a result alone."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec

from straybit.journal.records import Trial
from straybit.journal.result import RunResult
from straybit.report import draw, facts, figures, picture, values
from straybit.report.history import HISTORY, happened_here
from straybit.report.template import template
from straybit_faults.receipt import Receipt

FULL_LIMIT = 12
"""Number of trials of a run that are shown in full: the first of each group, worst group first."""
ROWS_LIMIT = 500
"""Number of lines of a log, or rows of a table, that are shown; result.json has all."""
CHANGES_LIMIT = 12
"""Number of changed values of one trial that are shown."""


class ShownGroup(msgspec.Struct, frozen=True):
    """A group of similar trials. The page shows the first in full, and only the flips of the others.

    `replay` is the command that repeats the first. It is empty if it is the run's command, which the page already has.
    `alike` means that the same command repeats the others, with their own flips in it.
    """

    group: facts.Group
    first: Trial | None
    changes: tuple[tuple[Receipt, values.ChangedValue | None, tuple[values.DumpRow, ...]], ...]
    others: tuple[Trial, ...]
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
    groups = facts.groups(run)
    worst = [trial for group in groups if group.outcome is groups[0].outcome for trial in group.trials]
    drawn = picture.picture_of(run, worst)
    clients = facts.clients_table(run)
    return {
        "result": run,
        "title": facts.title(run),
        "sentence": facts.sentence(run),
        "picture": drawn,
        "drawing": picture.draw(drawn) if drawn else None,
        "worst": worst,
        "moments": happened_here(run) if run.timeline else (),
        "clients": clients,
        "tables": [table for table in run.tables if table is not clients],
        "trials": len(trials),
        "noticed": _detection_shares(run, trials),
        "quiet": [name for name in run.defences if not any(name in trial.detected_by for trial in trials)],
        "timings": figures.timings(run),
        "success": _success_charts(run),
        "phases": [(phase, figures.budget_of(phase, run.budgets)) for phase in run.timeline],
        "history": HISTORY.get(run.scenario),
        "groups": [_show_group(run, group, number) for number, group in enumerate(groups)],
    }


def _detection_shares(run: RunResult, trials: Sequence[Trial]) -> list[tuple[str, figures.Share]]:
    """Return the share of trials that each check detected, and finally the share that no check detected."""
    found = [(name, sum(name in trial.detected_by for trial in trials)) for name in facts.noticers([run])]
    return [(name, figures.Share(count, len(trials))) for name, count in found if count] + [
        ("nobody", figures.Share(sum(not trial.detected_by for trial in trials), len(trials)))
    ]


def _success_charts(run: RunResult) -> dict[str, Any] | None:
    """Return what the charts of request success need: a curve per region, the time axis, and the places of flips."""
    series = run.measurements.requests
    if not series:
        return None
    bin_s = run.measurements.bin_s
    low = min(0.0, *(s.at_s[0] for s in series.values()), *(p.at_s for p in run.timeline))
    high = max(*(s.at_s[-1] + bin_s for s in series.values()), *(p.until_s for p in run.timeline), low + bin_s)
    return {
        "charts": [
            {
                "region": region,
                "curve": draw.steps(one, bin_s),
                "lost": draw.lost(one, bin_s),
                "down": figures.outage(one, bin_s),
                "ok": sum(one.ok),
                "total": sum(one.total),
            }
            for region, one in series.items()
        ],
        "span": (low, high),
        "ticks": draw.ticks(low, high),
        "flips": sorted({round(100 * (at - low) / (high - low), 1) for at in figures.flips_sent(run)}),
    }


def _show_group(run: RunResult, group: facts.Group, number: int) -> ShownGroup:
    full = number < FULL_LIMIT
    first = group.trials[0]
    receipts = first.receipts[:CHANGES_LIMIT] if full else ()
    command = facts.replay_command(run, first)
    return ShownGroup(
        group=group,
        first=first if full else None,
        changes=tuple((receipt, values.change_of(receipt), values.rows_of(receipt)) for receipt in receipts),
        others=group.trials[1:] if full else group.trials,
        replay="" if command == (run.replay or run.command) else command,
        alike=len({_command_without_flips(run, trial) for trial in group.trials}) == 1,
    )


def _command_without_flips(run: RunResult, trial: Trial) -> str:
    return facts.replay_command(run, trial).replace(" ".join(trial.flips), "FLIP")
