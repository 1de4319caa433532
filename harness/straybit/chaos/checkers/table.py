"""The named rules (checkers) that explain a valid trial's outcome, from the worst harm down.

Each yields a line for everything that it has found. The first line of all explains the outcome,
and the record names its checker in `decided_by`. For an INVALID trial, that is `validity`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial

from straybit.chaos.checkers.availability import count_failed_writes
from straybit.chaos.checkers.data.catalog import DATA_CHECKERS, describe_data
from straybit.chaos.checkers.data.protocol import DataFindings
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.checkers.symptoms import (
    has_unattributed_problem,
    unconfirmed_returns,
    unnoticed_outages,
)
from straybit.chaos.checkers.timeliness import Timing, judge_recovery
from straybit.chaos.durations import format_duration
from straybit.chaos.history.records import TESTS_OWN_PROBE, TrialHistory
from straybit.quoting.excerpts import one_line
from straybit.target import Answer

NO_STATE = "the system has no state() to compare"

Checker = Callable[[TrialFindings], Iterable[str]]


def _wrong_state(findings: TrialFindings) -> Iterator[str]:
    if findings.spread.all_damage:
        yield findings.spread.example()


def _wrong_answers(findings: TrialFindings) -> Iterator[str]:
    clients = findings.clients
    for answer in clients.misled:
        yield f"{answer.request} {answer.wrong}".strip()
    for stored in (*clients.stored, *clients.after_aftershock):
        yield f"{stored.request} {stored.damage}"


def _harm_to_data(checker: type[DataFindings], findings: TrialFindings) -> Iterator[str]:
    for data in findings.data:
        if isinstance(data, checker):
            yield from map(one_line, data.harm)


def _crashes_and_hangs(findings: TrialFindings) -> Iterator[str]:
    if findings.crashed or findings.unresponsive:
        yield _describe_failed_services(findings)
    for answer in findings.clients.hung:
        yield f"{answer.label} waited for an answer until it was killed"


def exceeded_budgets(findings: TrialFindings) -> Iterator[str]:
    """Yield a failure message if a trial's recovery took longer than its budget.

    If a check detected the fault, a delay that a busy machine may explain is not reported.
    """
    if findings.recovery.at_most_s is None:
        return
    verdict = judge_recovery(findings)
    if verdict.timing is Timing.MISSED or (verdict.excuse and not findings.detections):
        yield verdict.failure


def _bad_recovery(findings: TrialFindings) -> Iterator[str]:
    yield from exceeded_budgets(findings)
    if findings.stays_broken:
        yield f"did not recover: {findings.describe_problems()}"


def _detections(findings: TrialFindings) -> Iterator[str]:
    if checks := sorted({detection.by for detection in findings.detections}):
        reason = f"detected by {', '.join(checks)}, and no wrong value was accepted"
        if excuse := judge_recovery(findings).excuse:
            reason += f"; the recovery was late, but {excuse}"
        yield "; ".join((reason, *findings.history.left_out))


def _unanswered(findings: TrialFindings) -> Iterator[str]:
    for answer in findings.clients.lost:
        yield _describe_unanswered(answer, findings.history)


def _no_harm(findings: TrialFindings) -> Iterator[str]:
    if findings.rots:
        yield "no check reported damage, and every read was right"
    elif not findings.history.periods:
        yield f"there was no fault; {describe_data(findings.history)}"
    elif not findings.delivery.receipts:
        yield _describe_recovery(findings)
    else:
        yield _describe_no_effect(findings)


HARM_CHECKERS: Mapping[str, Checker] = {
    "state": _wrong_state,
    "rot": lambda findings: findings.rot_harm,
    "trace": lambda findings: map(str, findings.history.sent_on),
    "answers": _wrong_answers,
    **{data.checker: partial(_harm_to_data, data) for data in DATA_CHECKERS},
    "liveness": _crashes_and_hangs,
}
CHECKERS: Mapping[str, Checker] = {
    **HARM_CHECKERS,
    "recovery": _bad_recovery,
    "detection": _detections,
    "unanswered": _unanswered,
    "no-harm": _no_harm,
}


def describe_harm(findings: TrialFindings) -> Iterator[str]:
    """Yield a failure message for each wrong value, crash and hang in a trial, worst first."""
    for checker in HARM_CHECKERS.values():
        yield from checker(findings)


def explain_outcome(findings: TrialFindings) -> tuple[str, str]:
    """Return the name of the rule that decided a trial's outcome, and an explanation for users."""
    name, reason = next(
        (name, line) for name, check in CHECKERS.items() for line in check(findings)
    )
    if findings.history.missing_logs and not findings.detections:
        reason += f"; there is no log of {', '.join(findings.history.missing_logs)}"
    if findings.recovery.at_most_s is not None and (caveat := why_unconfirmed(findings.history)):
        reason += f"; {caveat}"
    return name, "; ".join(
        [reason, *(rot.describe() for rot in findings.rots), *findings.history.effects]
    )


def _describe_unanswered(answer: Answer, history: TrialHistory) -> str:
    own = [operation.answer for operation in all_answers(history) if operation.is_tests_own]
    if answer not in own:
        return f"{answer.label} {'failed' if answer.error else 'got no answer'}"
    return (
        f"{sum(other.lost for other in own)} of {len(own)} requests of the test got no answer "
        f"or a server error; the first was {answer.label}"
    )


def _describe_failed_services(findings: TrialFindings) -> str:
    history = findings.history
    state = findings.final_state
    running = [service for service in findings.unresponsive if service not in findings.crashed]
    parts = []
    if findings.crashed:
        parts.append(f"{', '.join(findings.crashed)} exited")
    if findings.silent:
        parts.append(f"{', '.join(findings.silent)} stopped responding")
    if lagging := [service for service in running if service in state.lagging]:
        parts.append(f"{', '.join(lagging)} fell behind and did not catch up")
    parts += [state.why_unknown(service) for service in running if service in state.errors]
    if exit := next((exit for exit in history.exits if exit.words), None):
        parts.append(f'the last log line of {exit.service}: "{exit.words}"')
    return "; ".join(parts)


def why_untimed(history: TrialHistory) -> str:
    """Return why a recovery cannot be timed if no probe noticed that a node was down, or ""."""
    names = ", ".join(unnoticed_outages(history))
    if not names:
        return ""
    if has_unattributed_problem(history):
        return (
            f"no probe named {names}, and another fault may have caused the problems that were "
            "seen, so there is no recovery to measure; a probe must name each node that it misses"
        )
    has_own_probe = any(
        result.name == TESTS_OWN_PROBE for probes in history.probes for result in probes.results
    )
    subject = f"the probe {TESTS_OWN_PROBE} did not notice" if has_own_probe else "no probe noticed"
    miss = f"{subject} the outage of {names}"
    if count := count_failed_writes(history):
        miss += f", although {count:,} of straybit's writes failed"
    return f"{miss}, so there is no recovery to measure"


def why_unconfirmed(history: TrialHistory) -> str:
    """Return why the probes cannot confirm that each node which was down is back, or ""."""
    names = ", ".join(unconfirmed_returns(history))
    if not names:
        return ""
    return (
        f"cannot confirm each node's return: {TESTS_OWN_PROBE} reported a problem "
        f"while several nodes were down, but did not name {names}"
    )


def _describe_recovery(findings: TrialFindings) -> str:
    took_s = findings.recovery.at_most_s
    if reason := why_untimed(findings.history):
        return reason
    if took_s is None:
        return findings.describe_problems()
    faults = findings.recovery.fault or ", ".join(findings.history.host_faults) or "the fault"
    return f"the system worked again {format_duration(took_s)} after {faults} ended"


def _describe_no_effect(findings: TrialFindings) -> str:
    comparison = NO_STATE
    if findings.history.compared:
        comparison = "nothing differs"
    elif any(data.count_copies() for data in findings.data):
        comparison = "no read showed a wrong value"
    description = f"no check detected the flip, and {comparison}"
    if receivers := findings.delivery.unconfirmed:
        description += f"; acknowledged by {', '.join(receivers)}, but possibly not read"
    return description
