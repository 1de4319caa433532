"""The findings of a system's check, field by field."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from straybit.chaos.checkers.attribution import receiver_of
from straybit.engine.experiment.trials import UNCONFIRMED_HANG
from straybit.journal.records import Error, Expectation, JournalRecord, Table, Trial, TrialKind
from straybit.outcome import DANGEROUS, Outcome, in_words
from straybit.search.systems.plan import aim_of, name_message
from straybit_faults.flip import Flip

HARMFUL = DANGEROUS | {Outcome.NOTICED}
"""NOTICED counts as harmful, because the data is wrong even though an error was logged."""

_OTHER_OUTCOMES = {
    Outcome.DEGRADED: "a request failed, or recovery was slow",
    Outcome.DETECTED: "a server logged an error, and no wrong data was found",
    Outcome.MASKED: "no effect was seen",
    Outcome.INVALID: "not counted",
}
_COLUMNS = ("message", "field", "outcome", "flips", "what happened", "repeat")
_INDENT = "  "


class _Finding(NamedTuple):
    """A row of the table: a field, and its worst trial."""

    message: str
    field: str
    outcome: str
    flips: str
    explanation: str
    repeat: str

    @property
    def name(self) -> str:
        return f"{self.message}/{self.field}"


def tabulate_fields(trials: Sequence[Trial]) -> Table:
    """Return a row for each field with its worst trial, the worst field first."""
    by_field: dict[tuple[str, str, str], list[Trial]] = {}
    for trial in sorted(trials, key=_severity):
        if trial.kind is TrialKind.FAULT:
            flip = Flip.parse(trial.flips[0])
            key = (str(flip.link), name_message(flip), aim_of(flip).field)
            by_field.setdefault(key, []).append(trial)

    rows = []
    for (_, message, field), field_trials in by_field.items():
        worst = field_trials[0]
        equally_bad = sum(trial.outcome is worst.outcome for trial in field_trials)
        flips = f"{equally_bad} of {len(field_trials)}"
        rows.append((message, field, str(worst.outcome), flips, _explain(worst), worst.replay))
    return Table(name="fields", columns=_COLUMNS, rows=tuple(rows))


def _severity(trial: Trial) -> tuple[bool, int, bool, str]:
    return trial.outcome not in HARMFUL, trial.outcome.rank, not trial.unattributed, trial.id


def _explain(trial: Trial) -> str:
    parts = [trial.why]
    if trial.detections and trial.outcome is not Outcome.CRASH:
        # Prefer the receiver's log line, because it is the most specific.
        receivers = set(map(receiver_of, trial.receipts))
        detection = min(trial.detections, key=lambda other: other.service not in receivers)
        parts.append(f"{detection.service} logged: {detection.detail}")
    parts += [note for note in trial.unattributed if note.startswith(UNCONFIRMED_HANG)]
    return "; ".join(parts)


def describe_fields(version: str, table: Table) -> Iterator[str]:
    """Yield the lines of the report for a terminal."""
    findings = [_Finding._make(map(str, row)) for row in table.rows]
    harmful = [finding for finding in findings if finding.outcome in HARMFUL]
    counts = Counter(finding.outcome for finding in findings)
    judged = len(findings) - counts[Outcome.INVALID]
    yield f"{version}: one flipped bit did harm in {len(harmful)} of {_count_fields(judged)}."
    yield ""

    # If only one field was checked, show its details even if the flip did no harm.
    shown = findings if len(findings) == 1 else harmful
    for finding in shown:
        yield f"{in_words(finding.outcome)}: {finding.name} ({finding.flips} flips)"
        yield _INDENT + finding.explanation
        yield _INDENT + finding.repeat
        yield ""

    for outcome, meaning in _OTHER_OUTCOMES.items():
        if counts[outcome]:
            yield f"{outcome.words}: {_count_fields(counts[outcome])} ({meaning})"

    hung_once = [
        finding.name
        for finding in findings
        if UNCONFIRMED_HANG in finding.explanation and finding not in harmful
    ]
    if hung_once:
        yield f"Fields with a hang that did not happen again: {', '.join(hung_once)}."


def _count_fields(count: int) -> str:
    return "1 field" if count == 1 else f"{count} fields"


def conclude(trials: Sequence[Trial], untried: Sequence[str] = ()) -> Iterator[JournalRecord]:
    """Yield the records that decide the verdict.

    `untried` has a field or client name for each planned trial that was not run.
    Untried flips rule out an all-clear. A control with an effect rules out any verdict.
    """
    for trial in trials:
        if trial.kind is TrialKind.CONTROL and trial.outcome is not Outcome.MASKED:
            message = (
                f'a trial without a flip had the outcome "{trial.outcome.words}" ({trial.why}); '
                "try again on an idle machine"
            )
            yield Error(what=message, host=True)

    if untried:
        planned = len(trials) + len(untried)
        names = ", ".join(dict.fromkeys(untried))
        yield Error(what=f"{len(untried)} of {planned} trials were not run, for: {names}")

    harmful = tuple(trial.id for trial in trials if trial.outcome in HARMFUL)
    if harmful or not untried:
        yield Expectation(
            text="no flipped bit does harm",
            met=not harmful,
            detail=f"{len(harmful)} did",
            about=harmful,
        )
