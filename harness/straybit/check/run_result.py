"""Convert a check into a result.json with the same records, outcomes and verdicts as any other run; pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from straybit.check.coverage import coverage_of, row_name
from straybit.check.findings import is_finding, sentence
from straybit.check.judge import Ending, outcome_of
from straybit.check.plan import Shot
from straybit.check.result import Repetition, Result
from straybit.journal.records import Error, Expectation, JournalRecord, LogLine, RunStarted, Table, Trial
from straybit.journal.result import RunResult, fold


def run_result(
    result: Result, started: RunStarted, expectations: tuple[Expectation, ...] = (), trouble: str = ""
) -> RunResult:
    """Return a check as the result of a run. Flips that were not delivered are not trials, but log lines."""
    return fold([started, *_records(result), *expectations, *([Error(what=trouble)] if trouble else [])])


def repeat_command(result: Result, shot: Shot) -> str:
    """Return the command that repeats one flip."""
    if result.command:
        return shlex.join(["straybit", "check", f"--repeat={shot.flip}", *result.command])
    return shlex.join(["pytest", shot.test, "--straybit-check", *result.options, f"--straybit-repeat={shot.flip}"])


def _records(result: Result) -> Iterator[JournalRecord]:
    for number, one in enumerate(result.repetitions, 1):
        if one.ending is Ending.INVALID:
            yield LogLine(at_s=0.0, service=one.shot.test, what="not delivered", fields={"flip": str(one.shot.flip)})
        else:
            yield _trial(f"f{number}", one, result)
    for skipped in result.skipped:
        yield LogLine(at_s=0.0, service=skipped.subject, what="skipped", fields={"why": skipped.why})
    coverage = coverage_of(result.repetitions)
    columns = ("message", "flips", "noticed by a check", "by luck", "returned", "stored", "hung", "pass")
    rows = [(row.name, *row.counts) for row in (*coverage.rows, coverage.total)]
    yield Table(name="integrity coverage", columns=columns, rows=tuple(rows))
    values = [(row_name(one.shot), one.name, one.verdict.value, one.flips, one.noticed_by) for one in coverage.values]
    yield Table(name="values", columns=("message", "value", "verdict", "flips", "noticed by"), rows=tuple(values))
    if not coverage.total.flips:
        yield Error(what="no flip was delivered")


def _trial(name: str, one: Repetition, result: Result) -> Trial:
    evidence = one.evidence
    receipt = None if one.receipt is None else one.receipt.relative_to(result.began)
    outcome = outcome_of(evidence)
    return Trial(
        id=name,
        outcome=outcome,
        expected=outcome,  # findings fail a check only through the limits that the user sets
        title=one.shot.test,
        why=sentence(one) if is_finding(one) else ", ".join(evidence.noticed_by) or one.ending.value,
        flips=(str(one.shot.flip),),
        at_s=None if receipt is None else receipt.sent,
        receipts=() if receipt is None else (receipt,),
        detected_by=evidence.noticed_by,
        by_luck=one.ending is Ending.NOTICED and not evidence.by_check,
        replay=repeat_command(result, one.shot),
    )
