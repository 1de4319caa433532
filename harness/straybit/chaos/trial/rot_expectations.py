"""What a test can expect of a node with bit rot. The checks raise TrialFailed or InvalidTrial."""

from __future__ import annotations

from typing import NoReturn

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import excuse_absence, excuse_delay
from straybit.chaos.checkers.rot import RotFindings
from straybit.chaos.checkers.table import describe_harm
from straybit.chaos.checkers.validity import doubt_about_disks
from straybit.chaos.durations import format_duration
from straybit.chaos.errors import InvalidTrial, Retry, TrialFailed
from straybit.chaos.instruments import InstrumentedSystem


def check_rot_detected(
    findings: TrialFindings, by: str | None, within_s: float, *, system: InstrumentedSystem
) -> None:
    """Check that the system detected each file with bit rot within `within_s` seconds.

    `by` names the check that must detect it; by default, any check counts.
    """
    for rot in findings.rots:
        took_s = rot.detected_after_s(by)
        damage = f"the damage in {rot.rot.receipt}"
        if took_s is None:
            subject = f"{by} did not detect" if by else "no check detected"
            message = f"{subject} {damage} within {within_s:g} s"
            if others := sorted({detection.by for detection in rot.detections}):
                message += f"; {', '.join(others)} did"
            if not rot.rot.checks:
                message += "\nName the node's log line about damage in `checks` of x-straybit."
            elif by and by in system.check_advice:
                message += f"\n{system.check_advice[by]}"
            reaction = system.describe_reaction_to_rot(by, rot.rot.receipt)
            message = f"{message}\n{reaction}".rstrip()
            _fail_absent(findings, rot, message, limit_s=within_s)
        if took_s > within_s:
            excuse = excuse_delay(
                findings.history, took_s, since=rot.readable_since, limit_s=within_s
            )
            _fail(_describe_delay(f"{damage} was detected", took_s, within_s), unless=excuse)


def check_repaired(findings: TrialFindings, within_s: float) -> None:
    """Check that each node with bit rot had the right data again within `within_s` seconds."""
    for rot in findings.rots:
        receipt = rot.rot.receipt
        if rot.repaired_at is None:
            message = f"{receipt} was not repaired within {within_s:g} s"
            reasons = [rot.refusal] if rot.refusal else rot.latest.problems[:1]
            message = with_suggested_checks("; ".join([message, *reasons]), findings)
            _fail_absent(findings, rot, message, limit_s=within_s)
        at_most_s = rot.repaired_at - receipt.at
        if at_most_s <= within_s:
            continue
        earlier = [probes.began for probes in rot.rot.rounds if probes.ended < rot.repaired_at]
        at_least_s = max(earlier, default=receipt.at) - receipt.at
        message = _describe_delay(f"{receipt} was seen repaired", at_most_s, within_s)
        if at_least_s <= within_s:
            last_seen = format_duration(at_least_s)
            raise InvalidTrial(f"{message}, but it was last checked after {last_seen}")
        excuse = excuse_delay(findings.history, at_least_s, since=receipt.at, limit_s=within_s)
        _fail(message, unless=excuse)


def with_suggested_checks(message: str, findings: TrialFindings) -> str:
    """Extend a failure after bit rot with log patterns that the user could add to `checks`.

    With such a pattern, straybit could tell that a node has rightly refused its damaged file.
    Add nothing if data was wrong.
    """
    if not findings.rots or findings.has_wrong_data:
        return message
    return "\n".join([message, *findings.history.suggested_checks])


def _describe_delay(event: str, took_s: float, within_s: float) -> str:
    return f"{event} after {format_duration(took_s)}, expected within {within_s:g} s"


def _fail_absent(
    findings: TrialFindings, rot: RotFindings, message: str, *, limit_s: float
) -> NoReturn:
    if findings.has_wrong_data or findings.crashed:
        _fail(f"{next(describe_harm(findings))}\n{message}")
    if not rot.was_met and (doubt := doubt_about_disks(findings)):
        raise InvalidTrial(doubt)
    if rot.latest.is_down:
        _fail(message)
    since = rot.rot.receipt.at
    waited_s = rot.latest.ended - since
    _fail(message, unless=excuse_absence(findings.history, waited_s, since=since, limit_s=limit_s))


def _fail(message: str, *, unless: str = "") -> NoReturn:
    if unless:
        raise InvalidTrial(f"{unless}; {message}", retry=Retry.SLOWER)
    raise TrialFailed(message)
