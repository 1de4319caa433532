"""The messages of failed expectations. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import UnknownCheckError
from straybit.journal import records
from straybit.outcome import DANGEROUS, Outcome, describe_outcome
from straybit_faults.flip import Flip, ToxicAim
from straybit_faults.names import suggest_alternatives


def describe_unexpected(
    record: records.Trial,
    findings: TrialFindings,
    *,
    flips: Sequence[Flip],
    expected: Collection[Outcome],
    suspects: Sequence[str],
    gets_advice: bool = False,
) -> str:
    """Return the failure message for a trial whose outcome is harmful or unexpected.

    `suspects` are earlier flips that nobody noticed.
    """
    count = len(record.flips) + len(record.host_faults)
    count = count or len(findings.history.side_faults)
    has_toxic = any(isinstance(flip.aim, ToxicAim) for flip in flips)
    noun = "fault" if has_toxic or record.host_faults or not flips else "corrupted message"
    subject = f"The {noun}" if count == 1 else f"The {count} {noun}s"
    if not count:
        subject = "The workload alone"
    effect = describe_outcome(record.outcome, count or 1)
    if record.outcome is Outcome.DEGRADED and findings.stays_broken:
        effect = "left the system broken"
    if record.outcome is Outcome.HANG and not (findings.silent or findings.clients.hung):
        effect = "left a service broken"
    if findings.has_lost_writes and not record.receipts:
        effect = "damaged data that the system had acknowledged"
    lines = [f"{subject} {effect} ({record.outcome}).", record.why]

    if findings.has_lost_writes:
        lines += [line for line in findings.data_problems if not record.why.startswith(line)]
    problems = findings.recovery.problems
    is_explained = bool(record.receipts) and findings.has_wrong_data
    if problems and not is_explained and problems[0] not in "\n".join(lines):
        lines.append(f"It did not recover: {findings.describe_problems()}")
    if expected:
        labels = sorted(outcome.label for outcome in expected)
        lines.append(f"Expected: {' or '.join(labels)}.")
    elif not gets_advice:
        call = f'trial.expect_outcome("{record.outcome}")'
        lines.append(f"If this outcome is expected, call {call}.")
    if record.outcome in DANGEROUS and suspects:
        lines.append(
            f"Earlier on the same system, nobody noticed {suspects[-1]}. "
            "To rule that flip out, run this trial alone."
        )
    return "\n".join(lines)


def describe_undetected(
    findings: TrialFindings, by: str | None, within_s: float, *, advice: Mapping[str, str]
) -> str:
    """Return the failure message for flipped messages that the check `by` has not detected.

    `advice` has a hint for each check, by its name.
    """
    if by is None:
        return f"a flipped message was not detected within {within_s:g} s"
    receipts = findings.detection.receipts
    delays = findings.detection.delays(by)
    missed = [receipt for receipt, delay in zip(receipts, delays, strict=True) if delay is None]
    if len(missed) < len(receipts):
        first = missed[0].identity or missed[0].flip or f"a message on {missed[0].proxy}"
        return (
            f"{by} missed {len(missed)} of {len(receipts)} corrupted messages "
            f"within {within_s:g} s; the first was {first}"
        )
    other_checks = sorted({detection.name for detection in findings.detection.detections})
    others = ", ".join(other_checks) or "no other check"
    message = f"{by} did not notice within {within_s:g} s; {others} did"
    if by in advice:
        message += f"\n{advice[by]}"
    return message


def find_check(name: str, checks: Collection[str]) -> str:
    """Resolve the name of an integrity check that a test has given to one that the system has.

    The name may also match in lower case.
    A system that lists no checks accepts any name.
    Raises UnknownCheckError.
    """
    if not checks or name in checks:
        return name
    if name.lower() in checks:
        return name.lower()
    known = sorted(checks)
    containing = [check for check in known if name.lower() in check]
    if len(containing) > 1:
        choices = " or ".join(map(repr, containing))
        suggestion = f"did you mean {choices}? It has {', '.join(known)}"
    else:
        suggestion = suggest_alternatives(name, known)
    raise UnknownCheckError(
        f"there is no check {name!r}; {suggestion}\n"
        "To add a check of your own nodes, name it in `checks` of x-straybit, or of your System."
    )
