"""The rules of `straybit disrupt`. The first one that applies to a trial decides.

A failed test is no finding, and a passed one is no proof.
Each function returns the reason for its verdict, or None if it does not apply.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import WHOLE_COMMAND
from straybit.apps.disrupt.results import OrderVerdict, RetryOutcome
from straybit.apps.disrupt.rules.clients import call_that_hangs, kind_of_failure
from straybit.apps.disrupt.rules.differences import Deviation
from straybit.apps.disrupt.rules.evidence import StepEvidence
from straybit.apps.disrupt.rules.wording import describe_deviation, describe_quantity
from straybit.engine.experiment.failure_kinds import FailureKind


@dataclass(frozen=True)
class Grounds:
    """Why a rule applies. `step` is the one that it is about, if not the one that was hit."""

    summary: str
    deviations: Sequence[Deviation] = ()
    details: Sequence[str] = ()
    step: str = ""
    has_recovered: bool = True


class DisruptRule(NamedTuple):
    """One row of the table. In `advice`, `{service}` is the one that has met the fault.

    `is_in_0_4` says whether version 0.4 could make the rule's finding.
    """

    name: str
    applies: Callable[[StepEvidence], Grounds | None]
    verdict: OrderVerdict
    advice: str = ""
    is_in_0_4: bool = True


def _doubled(facts: StepEvidence) -> Grounds | None:
    return Grounds("happened twice", facts.doubled) if facts.doubled else None


def _stuck(facts: StepEvidence) -> Grounds | None:
    if not facts.trial.needed_restart:
        return None
    if failure := facts.trial.follow_ups[-1].failure:
        return Grounds(f"the test kept failing until a restart: {failure}")
    return Grounds("the test passed, but its work was not done until a restart")


def _mixed_up(facts: StepEvidence) -> Grounds | None:
    return Grounds(facts.trial.mix_up) if facts.trial.mix_up else None


def _unproven_silence(facts: StepEvidence) -> Grounds | None:
    trial = facts.trial
    if trial.fault is not CallFault.SILENT or not trial.needed_restart:
        return None
    if not trial.drops_packets:
        return Grounds(
            "the test kept failing, but this kernel let the proxy drop no packets. "
            f"Check that {trial.caller} has a timeout, or TCP_USER_TIMEOUT"
        )
    if facts.may_drain_pool:
        return Grounds(
            f"the test kept failing, but may not have used up all {trial.hits} silent connections. "
            "Repeat this one with a longer --wait"
        )
    return None


def _stuck_after(fault: CallFault) -> Callable[[StepEvidence], Grounds | None]:
    def applies(facts: StepEvidence) -> Grounds | None:
        trial = facts.trial
        if trial.fault is not fault or not trial.needed_restart:
            return None
        sign = trial.follow_ups[-1].failure or "its work was not done"
        return Grounds(f"a new run of the test still failed {trial.patience_s:g} s later: {sign}")

    return applies


def _crashed(facts: StepEvidence) -> Grounds | None:
    for crash in facts.crashes:
        if not crash.is_restarted:
            return Grounds(f"{crash.service} has no restart policy for this, and {crash.words}")
    if facts.crashes and (slow := _slow(facts)):
        return Grounds(f"{facts.crashes[0].service} exited, and {slow.summary}")
    return None


def _unknown_report(facts: StepEvidence) -> Grounds | None:
    is_unknown = kind_of_failure(facts.usual, facts.trial) is FailureKind.UNKNOWN
    if not (is_unknown and facts.failed_step and facts.undone_work):
        return None
    return Grounds(
        "the data is incomplete, and the test does not show whether the client reported an error. "
        "Run the program without its test"
    )


def _cut_short(facts: StepEvidence) -> Grounds | None:
    if facts.is_waiting or not facts.is_followed_up or (facts.may_repeat and not facts.missing):
        return Grounds("the run ended while straybit was waiting for late work. Repeat this one")
    return None


def _short_retry(facts: StepEvidence) -> Grounds | None:
    if facts.deviations and facts.trial.has_short_retry:
        return Grounds("reported success, but its retry sent a shorter body", facts.deviations)
    return None


def _changed_by_repeat(facts: StepEvidence) -> Grounds | None:
    if facts.deviations and facts.repeated and not facts.omitted:
        return Grounds("reported success, but a repeated write changed the data", facts.deviations)
    return None


def _lost_job(facts: StepEvidence) -> Grounds | None:
    fronts = {request.callee for request in facts.run.requests}
    is_worker = facts.usual.history.has_workers and facts.trial.caller not in fronts
    is_dropped = facts.trial.is_delivery or (is_worker and facts.has_done_nothing)
    return _missing(facts, "its job was not done") if is_dropped else None


def _lost(facts: StepEvidence) -> Grounds | None:
    is_absent = not any(deviation.other_values for deviation in facts.missing)
    if facts.has_done_nothing and (is_absent or facts.omitted):
        return _missing(facts, "nothing was done")
    return None


def _partial(facts: StepEvidence) -> Grounds | None:
    lacks_work = any(one.is_count and not one.actual for one in facts.missing)
    return _missing(facts, "a part was missing") if facts.omitted or lacks_work else None


def _missing(facts: StepEvidence, what: str) -> Grounds | None:
    summary = f"reported success, but {facts.trial.patience_s:g} s later {what}"
    return Grounds(summary, facts.missing) if facts.missing else None


def _wrong(facts: StepEvidence) -> Grounds | None:
    summary = "reported success, but the data is wrong"
    return Grounds(summary, facts.deviations) if facts.deviations else None


def _lost_later(facts: StepEvidence) -> Grounds | None:
    summary = "a run after the fault passed, but its work was not done"
    return Grounds(summary, facts.lost_later) if facts.lost_later else None


def _torn(facts: StepEvidence) -> Grounds | None:
    if not facts.left_work or not facts.unmoved_amounts:
        return None
    return _about_failed_step(facts, "and one amount moved without the other", facts.undone_work)


def _incomplete_retry(facts: StepEvidence) -> Grounds | None:
    if facts.retry is not RetryOutcome.INCOMPLETE or not facts.undone_work:
        return None
    summary = "and its retry reported success, but left it incomplete"
    return _about_failed_step(facts, summary, facts.after_retry)


def _ignored_key(facts: StepEvidence) -> Grounds | None:
    has_key = facts.failed_step is not None and facts.failed_step.has_idempotency_key
    if not has_key or facts.retry is not RetryOutcome.DOUBLES or not facts.after_retry:
        return None
    summary = "and a retry with the same idempotency key did the work again"
    return _about_failed_step(facts, summary, facts.after_retry)


def _slow(facts: StepEvidence) -> Grounds | None:
    recovery = facts.recovery
    if recovery.at_least_s <= facts.budget_s:
        return None
    summary = f"recovered after {recovery.at_most_s:.1f} s; the budget is {facts.budget_s:g} s"
    starting = {service for run in facts.failed_follow_ups for service in run.starting}
    starts = [f"{service} was still starting" for service in sorted(starting)]
    if starts:
        starts.append("with a health check, the start after a kill does not count")
    return Grounds(summary, details=[recovery.sign, *starts])


def _hung_client(facts: StepEvidence) -> Grounds | None:
    call = call_that_hangs(facts.usual, facts.trial)
    waited_s = facts.run.ended - facts.trial.ended
    if not call or waited_s <= facts.budget_s:
        return None
    summary = f"hung after {call} had failed, and was stopped {waited_s:.0f} s later"
    return Grounds(summary, has_recovered=False)


def _unexplained_hang(facts: StepEvidence) -> Grounds | None:
    if not (facts.usual.history.is_command_judged and facts.run.has_hung):
        return None
    return Grounds(
        "the command did not end, and either the client or the test may have waited. "
        "Give the test's own waiting a time limit",
        has_recovered=False,
    )


def _recovery_unknown(facts: StepEvidence) -> Grounds | None:
    recovery = facts.recovery
    if len(facts.failed_follow_ups) < 2 or recovery.at_most_s <= facts.budget_s:
        return None
    return Grounds(
        f"recovery took between {recovery.at_least_s:.1f} and {recovery.at_most_s:.1f} s, and "
        f"the budget is {facts.budget_s:g} s. Use a quicker test, or a larger --budget"
    )


def _interrupted(facts: StepEvidence) -> Grounds | None:
    if not facts.left_work and not facts.unread_work:
        return None
    extent = "a part of its work" if facts.undone_work else "its work"
    why_not = facts.trial.why_no_retry or "the work came late"
    then = f"a retry {facts.retry.phrase}" if facts.retry else f"not sent again, because {why_not}"
    grounds = _about_failed_step(facts, f"but {extent} was done; {then}")
    after_retry = [f"after the retry, {describe_deviation(one)}" for one in facts.after_retry]
    return Grounds(grounds.summary, details=[*grounds.details, *after_retry], step=grounds.step)


def _uncompared(facts: StepEvidence) -> Grounds | None:
    return Grounds(facts.unchecked) if facts.unchecked else None


def _next_run_differs(facts: StepEvidence) -> Grounds | None:
    if not facts.first_seen:
        return None
    return Grounds(
        f"the next run had no fault, but differed ({describe_deviation(facts.first_seen[0])}). "
        "Repeat this one: if that happens again, the fault is the cause"
    )


def _failed(facts: StepEvidence) -> Grounds | None:
    return _about_failed_step(facts, "and nothing was done") if facts.failed_step else None


def _failed_read(facts: StepEvidence) -> Grounds | None:
    if not facts.failed_read or facts.has_late_work:
        return None
    return Grounds("got an error, and the data is as it should be", step=facts.failed_read)


def _unexplained_failure(facts: StepEvidence) -> Grounds | None:
    if not facts.run.failure or facts.has_late_work or facts.failed_read:
        return None
    return Grounds(
        f"no request failed and the data is as usual, but the test failed ({facts.run.failure}). "
        "Look at what it checks; if that is stored elsewhere, add a `state` for it"
    )


def _survived(_: StepEvidence) -> Grounds:
    return Grounds("happened once")


def _about_failed_step(
    facts: StepEvidence, summary: str, deviations: Sequence[Deviation] = ()
) -> Grounds:
    step = facts.failed_step
    assert step is not None
    if step.name == WHOLE_COMMAND:
        answer = "failed"
    elif facts.usual.has_usual_status(facts.done, step):
        answer = f"got another {facts.usual.unusual_fields(facts.done, step)[0]} in its reply"
    else:
        answer = f"got {step.status or 'no reply'}"
    left = [describe_quantity(one, facts.failed_effect[one]) for one in facts.left_work]
    left += [f"{write} was executed" for write in facts.unread_work]
    return Grounds(f"{answer}, {summary}", deviations, left, step.name)


RULES = (
    DisruptRule(
        "doubled",
        _doubled,
        OrderVerdict.DUPLICATED,
        "{service} repeats work that was already done. "
        "Give the work a unique key, and store that key together with the result.",
    ),
    DisruptRule(
        "mixed-up reply",
        _mixed_up,
        OrderVerdict.WRONG,
        "{service} uses a connection again while a reply is still on its way. "
        "Close the connection after a timeout or a cancellation.",
    ),
    DisruptRule("unproven silence", _unproven_silence, OrderVerdict.UNCLEAR),
    DisruptRule(
        "no timeout",
        _stuck_after(CallFault.SILENT),
        OrderVerdict.STUCK,
        "{service} keeps waiting on a dead connection. Set a timeout that closes the connection.",
    ),
    DisruptRule(
        "no failover",
        _stuck_after(CallFault.READ_ONLY),
        OrderVerdict.STUCK,
        "{service} keeps writing to the former primary. Reconnect after a read-only error.",
    ),
    DisruptRule(
        "worn out",
        _stuck_after(CallFault.REPEATED),
        OrderVerdict.STUCK,
        "{service} stops working after repeated errors. "
        "Return each connection to its pool, also if BEGIN fails, and always reconnect.",
    ),
    DisruptRule(
        "stuck",
        _stuck,
        OrderVerdict.STUCK,
        "{service} does not recover. Reconnect after an error, and let locks expire.",
    ),
    DisruptRule("cut short", _cut_short, OrderVerdict.UNCLEAR),
    DisruptRule(
        "short retry",
        _short_retry,
        OrderVerdict.WRONG,
        "{service} retries an upload with a stream that it has read already. "
        "Rewind the stream first, or report the error.",
    ),
    DisruptRule(
        "changed by a repeat",
        _changed_by_repeat,
        OrderVerdict.WRONG,
        "{service} repeats a write that depends on the old value. "
        "Write the new value itself, or check whether the first attempt was executed.",
    ),
    DisruptRule(
        "lost job",
        _lost_job,
        OrderVerdict.LOST,
        "A job leaves its queue before {service} has done it. "
        "Acknowledge it only after its result is stored, and retry until then.",
    ),
    DisruptRule(
        "lost write",
        _lost,
        OrderVerdict.LOST,
        "{service} reports success although a call has failed. Pass the error on, or retry.",
    ),
    DisruptRule(
        "missing part",
        _partial,
        OrderVerdict.PARTIAL,
        "{service} leaves out work after a call has failed. "
        "Retry that work, or put it into one transaction with the rest.",
    ),
    DisruptRule(
        "wrong data",
        _wrong,
        OrderVerdict.WRONG,
        "{service} goes on with a failed or incomplete reply. Treat that as an error.",
    ),
    DisruptRule(
        "lost later",
        _lost_later,
        OrderVerdict.LOST,
        "{service} drops new work while it recovers. Refuse that work, or keep it until then.",
    ),
    DisruptRule(
        "torn amounts",
        _torn,
        OrderVerdict.PARTIAL,
        "The writes of {service} are not atomic. Put them into one transaction.",
    ),
    DisruptRule(
        "incomplete retry",
        _incomplete_retry,
        OrderVerdict.PARTIAL,
        "A retry takes half-done work for finished. "
        "Use one transaction in {service}, or let the retry complete the work.",
    ),
    DisruptRule(
        "ignored key",
        _ignored_key,
        OrderVerdict.DUPLICATED,
        "The idempotency key does not prevent a second execution. "
        "Store it in the same transaction as the result.",
    ),
    DisruptRule(
        "crashed",
        _crashed,
        OrderVerdict.CRASHED,
        "A broken connection of {service} ends a process. Handle the error, "
        "also on idle connections, or add a restart policy that meets the budget.",
        is_in_0_4=False,
    ),
    DisruptRule(
        "slow",
        _slow,
        OrderVerdict.SLOW,
        "{service} recovers too slowly. Shorten its timeouts and its backoff.",
    ),
    DisruptRule(
        "hung client",
        _hung_client,
        OrderVerdict.SLOW,
        "{service} neither finishes a failed call nor reports the error. "
        "Set a timeout, and do not retry with a stream that was read already.",
        is_in_0_4=False,
    ),
    DisruptRule("unexplained hang", _unexplained_hang, OrderVerdict.UNCLEAR),
    DisruptRule("recovery unknown", _recovery_unknown, OrderVerdict.UNCLEAR),
    DisruptRule("unknown report", _unknown_report, OrderVerdict.UNCLEAR),
    DisruptRule("next run differs", _next_run_differs, OrderVerdict.UNCLEAR),
    DisruptRule("interrupted", _interrupted, OrderVerdict.INTERRUPTED),
    DisruptRule("uncompared write", _uncompared, OrderVerdict.UNCLEAR),
    DisruptRule("failed step", _failed, OrderVerdict.FAILED),
    DisruptRule("failed read", _failed_read, OrderVerdict.FAILED),
    DisruptRule("unexplained failure", _unexplained_failure, OrderVerdict.UNCLEAR),
    DisruptRule("exactly once", _survived, OrderVerdict.SURVIVED),
)
