"""Judge and label the runs of the demo, in which a run without defences is meant to fail."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from straybit.journal.records import Expectation, Verdict
from straybit.journal.result import RunResult
from straybit.outcome import Outcome

COMPARISON = "compared with 2008"
"""Name of the table that compares a run with the published incident, row by row."""


class VerdictLabel(NamedTuple):
    """The word before a run's title, and the verdict whose colour it has."""

    word: str
    verdict: Verdict


REPRODUCED = VerdictLabel("REPRODUCED", Verdict.MET)
NOT_REPRODUCED = VerdictLabel("NOT REPRODUCED", Verdict.NOT_MET)
_WORDS = {Verdict.MET: "PASSED", Verdict.NOT_MET: "FAILED", Verdict.NO_VERDICT: "NO VERDICT"}


def label_of(run: RunResult, in_demo: bool = False) -> VerdictLabel:
    """Return the label of a run. In the demo, it says whether the run showed what it should."""
    if not in_demo or run.defences:
        return VerdictLabel(_WORDS[run.verdict], run.verdict)
    if run.reasons or run.verdict is Verdict.NO_VERDICT:
        return VerdictLabel(_WORDS[Verdict.NO_VERDICT], Verdict.NO_VERDICT)
    return REPRODUCED if is_reproduced(run) else NOT_REPRODUCED


def is_reproduced(run: RunResult) -> bool:
    """Return whether a run without defences failed, and did so as published."""
    return not run.defences and run.verdict is Verdict.NOT_MET and as_published(run).met


def describe_reproduced(runs: Sequence[RunResult]) -> str:
    """Return how many of these runs reproduced their incident."""
    count = sum(map(is_reproduced, runs))
    if count == len(runs) == 2:
        return "both incidents were reproduced"
    return f"{count} of {len(runs)} incidents {'was' if count == 1 else 'were'} reproduced"


def as_published(result: RunResult) -> Expectation:
    """Return the expectation that an undefended cluster failed as published.

    It is met if every row of the comparison says `yes`, the run has a verdict,
    and no trial or control is INVALID. Otherwise its detail lists the differences.
    """
    rows: list[Sequence[object]] = []
    for table in result.tables:
        if table.name == COMPARISON:
            rows += table.rows

    differences = [f"not met: {row[0]}" for row in rows if row[-1] != "yes"]
    differences += result.reasons
    for trial in result.trials:
        if trial.outcome is Outcome.INVALID:
            differences.append(f"trial {trial.id} has no verdict")

    defences = ", ".join(result.defences) or "none"
    return Expectation(
        text=f"{result.scenario} with defences {defences} fails as in 2008",
        met=bool(rows) and not differences,
        detail="; ".join(differences) or f"{len(rows)} of {len(rows)} steps match",
    )
