"""The findings of a system's check, field by field; pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

import msgspec

from straybit.journal.records import Error, Expectation, JournalRecord, Table, Trial, TrialKind
from straybit.outcome import DANGEROUS, Outcome
from straybit.systems.plan import aim_of, name_message
from straybit.trial.attribution import receiver_of
from straybit_faults.flip import Flip

HARMFUL = DANGEROUS | {Outcome.NOTICED}
"""NOTICED counts as harmful, because the data is wrong even though an error was logged."""

ATTEMPTS = 3
"""Number of INVALID trials after which a flip is given up."""
ONCE = "one trial of this flip ended HANG, and the next did not"

_OTHERS = {
    Outcome.DEGRADED: "a request failed, or recovery was slow",
    Outcome.DETECTED: "a server logged an error, and no wrong data was found",
    Outcome.MASKED: "no effect was seen",
    Outcome.INVALID: "no verdict",
}


def settle(played: Sequence[Trial]) -> Trial | None:
    """Return the record that stands for these trials of one flip,
    or None if the flip has to be played again.

    A hang counts only if it happens twice:
    servers that restart sometimes take long to agree without any flip.
    """
    *earlier, last = played
    hung = [trial for trial in earlier if trial.outcome is Outcome.HANG]
    if last.outcome is Outcome.INVALID:
        return last if len(played) - len(hung) >= ATTEMPTS else None
    if last.outcome is Outcome.HANG:
        return last if hung else None
    return msgspec.structs.replace(
        last, unattributed=(*last.unattributed, *(f"{ONCE}: {one.why}" for one in hung))
    )


def tabulate_fields(trials: Sequence[Trial]) -> Table:
    """Return a row for each field with its worst trial, the worst field first."""
    fields: dict[tuple[str, str, str], list[Trial]] = {}
    for trial in sorted(trials, key=_severity):
        flip = Flip.parse(trial.flips[0])
        if trial.kind is TrialKind.FAULT:
            fields.setdefault((str(flip.link), name_message(flip), aim_of(flip).field), []).append(
                trial
            )
    rows = []
    for (_, message, field), (worst, *rest) in fields.items():
        flips = f"{1 + sum(one.outcome is worst.outcome for one in rest)} of {1 + len(rest)}"
        rows.append((message, field, str(worst.outcome), flips, _explain(worst), worst.replay))
    columns = ("message", "field", "outcome", "flips", "what happened", "repeat")
    return Table(name="fields", columns=columns, rows=tuple(rows))


def _severity(trial: Trial) -> tuple[bool, int, bool, str]:
    return trial.outcome not in HARMFUL, trial.outcome.rank, not trial.unattributed, trial.id


def _explain(trial: Trial) -> str:
    text = trial.why
    receivers = {*map(receiver_of, trial.receipts)}
    if trial.detections and trial.outcome is not Outcome.CRASH:
        first = min(trial.detections, key=lambda one: one.service not in receivers)
        text += f"; {first.service} logged: {first.detail}"
    text += "".join(f"; {line}" for line in trial.unattributed if line.startswith(ONCE))
    return text if text.isprintable() else repr(text)[1:-1]


def describe_fields(version: str, table: Table) -> Iterator[str]:
    """Yield the lines of the report for a terminal."""
    harmful = [row for row in table.rows if row[2] in HARMFUL]
    counts = Counter(row[2] for row in table.rows)
    tried = len(table.rows) - counts[Outcome.INVALID]
    yield (
        f"{version}: one flipped bit did harm in {len(harmful)} of {tried} "
        f"field{'s' * (tried != 1)}."
    )
    yield ""
    for message, field, outcome, flips, what, repeat in (
        table.rows if len(table.rows) == 1 else harmful
    ):
        yield from (
            f"{outcome:<9}{message}/{field} ({flips} flips)",
            f"{'':9}{what}",
            f"{'':9}{repeat}",
            "",
        )
    for other, meaning in _OTHERS.items():
        if counts[other]:
            yield f"{other:<9}{counts[other]} field{'s' * (counts[other] > 1)}: {meaning}"
    if unsure := [
        f"{row[0]}/{row[1]}" for row in table.rows if ONCE in str(row[4]) and row not in harmful
    ]:
        yield f"Fields with a hang that did not happen again: {', '.join(unsure)}."


def conclude(trials: Sequence[Trial]) -> Iterator[JournalRecord]:
    """Yield the records that decide the verdict. There is no verdict if a control had an effect."""
    for trial in trials:
        if trial.kind is TrialKind.CONTROL and trial.outcome is not Outcome.MASKED:
            what = (
                f"a trial without a flip ended {trial.outcome} ({trial.why}); "
                "try again on an idle machine"
            )
            yield Error(what=what, host=True)
    harmful = tuple(trial.id for trial in trials if trial.outcome in HARMFUL)
    yield Expectation(
        text="no flipped bit does harm",
        met=not harmful,
        detail=f"{len(harmful)} did",
        about=harmful,
    )
