"""Whether a trial proves anything, and if not, whether the machine is to blame."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from straybit.backends.stalls import describe_stall
from straybit.chaos.checkers.clients import describe_damage
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.full_copies import doubts_about_copies
from straybit.chaos.checkers.hindrances import blame_seal
from straybit.chaos.checkers.load import has_stalled
from straybit.chaos.checkers.timeliness import judge_recovery
from straybit.chaos.checkers.uploads import describe_unjudged
from straybit.chaos.errors import Retry
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.outcome import Outcome
from straybit.target import Answer
from straybit_faults.receipt import undone


def why_invalid(findings: TrialFindings) -> str:
    """Return why the trial proves nothing, or an empty string if it is valid."""
    return next(filter(None, _reasons(findings)), "")


def _reasons(findings: TrialFindings) -> Iterator[str]:
    """Yield each reason why a trial proves nothing, most important first; some may be ""."""
    history = findings.history
    yield "; ".join(host_problems(history))
    if history.unsteady:
        fault = "fault" if history.host_faults and not history.flips else "flip"
        yield f"the system was not steady before the {fault}: {history.unsteady[0]}"
    for doubt in history.doubts:
        yield doubt.why or "the trial was disturbed, for an unknown reason"
    if _may_hide_damage(history) and not findings.is_harm_proven:
        yield f"cannot tell whether there is damage: {'; '.join(history.away)}"
    yield from _delivery_problems(findings)
    yield _doubt_about_refusal(findings)
    if history.ended is not None:
        yield doubt_about_disks(findings)
        yield from _doubts_about_data(findings)
    yield from _earlier_damage(findings)
    yield blame_seal(findings)
    yield blame_host(findings)
    yield describe_unjudged(findings)


def doubt_about_disks(findings: TrialFindings) -> str:
    """Return why a trial with a disk fault has no verdict although it saw no harm, or ""."""
    has_ended = findings.history.ended is not None
    if findings.is_harm_proven or (has_ended and findings.stays_broken):
        return ""
    doubts = [rot.doubt for rot in findings.rots]
    doubts += [period.doubt for period in findings.history.faults]
    return next(filter(None, doubts), "")


def _doubts_about_data(findings: TrialFindings) -> Iterator[str]:
    if not (findings.is_harm_proven or findings.stays_broken):
        yield from (data.doubt for data in findings.data)
        yield from doubts_about_copies(findings.history)


def describe_missing_logs(user: str, nodes: Collection[str]) -> str:
    """Return a message that Docker keeps no log of some nodes, and how to turn it on.

    `user` names the feature that needs those logs.
    """
    return (
        f"{user} needs the log of {', '.join(nodes)}, which the engine does not keep. "
        "Set `logging: {driver: local}` there"
    )


def _doubt_about_refusal(findings: TrialFindings) -> str:
    """Return why a node's failure after bit rot cannot be judged without its log, or "".

    A node may refuse to use a damaged file, but only its log shows that it did.
    """
    history = findings.history
    damaged = {rot.receipt.node for rot in history.rot if not rot.is_control}
    nodes = damaged.intersection(history.missing_logs)
    if not nodes or findings.has_wrong_data or not nodes.issuperset(findings.crashed):
        return ""
    has_ended = history.ended is not None
    if findings.crashed or (has_ended and (findings.stays_broken or findings.hung)):
        user = "a node failed after bit rot; to tell whether it refused the file, straybit"
        return describe_missing_logs(user, sorted(nodes))
    return ""


def host_problems(history: TrialHistory) -> list[str]:
    """Describe each problem of the test machine that affected a service or a trial's evidence."""
    exits = [exit for exit in history.exits if exit.host]
    if history.is_repair:  # a test may restart services with its own tools
        exits = [exit for exit in exits if not exit.was_signalled]
    problems = [f"{exit.service}: {exit.host}" for exit in exits]
    problems += history.limits_reached
    problems += history.gaps
    if not problems and history.clock_jump:
        problems.append(history.clock_jump)
    return problems


def _may_hide_damage(history: TrialHistory) -> bool:
    """Return whether damage could be hidden in a service that the test has left down."""
    if not history.away:
        return False
    if history.compared:
        return bool(history.last_state(TrialStage.RECOVERY).down)
    # Without a state, only a good probe can show that the receivers still respond.
    rounds = history.rounds(TrialStage.RECOVERY)
    return not rounds or bool(rounds[-1].problems)


def _delivery_problems(findings: TrialFindings) -> Iterator[str]:
    delivery = findings.delivery
    for period in delivery.missed:
        yield period.why_missed or f"there is no receipt for {period.name}"
    if not delivery.is_complete:
        yield "a flip was sent, but its receiver never acknowledged it"
    if undone(delivery.receipts):
        yield "the flips cancel each other: every byte arrived as it was sent"
    if findings.history.delivery_timed_out:
        yield "a flip was delivered too late to observe its effect"

    # Damage proves that the message was read, and a service that is down cannot report it.
    receivers = delivery.denied_by - {*findings.crashed, *findings.hung}
    if receivers and not findings.has_damage:
        yield f"{', '.join(sorted(receivers))} acknowledged the flipped message but never read it"


def _earlier_damage(findings: TrialFindings) -> Iterator[str]:
    """Yield reasons for no verdict if damage from an earlier trial could mask this trial's."""
    history = findings.history
    if history.ended is None or findings.is_harm_proven or findings.stays_broken:
        return
    yield history.tainted_baseline
    if findings.clients.is_ambiguous and not history.is_repair:
        yield (
            f"{describe_inherited(findings.clients.inherited[-1])}. "
            "This trial may have caused the same damage; run it on a new system"
        )


def describe_inherited(answer: Answer) -> str:
    """Describe a request that returned damaged data both in this trial and in an earlier one."""
    return f"{answer.request} {describe_damage(answer)}, as it did after an earlier trial"


def blame_host(findings: TrialFindings) -> str:
    """Return how the test machine may have hidden or caused a trial's result, or "".

    A crash and wrong data count, however busy the machine was.
    """
    history = findings.history
    if history.clock_jump:
        return history.clock_jump
    if findings.crashed or history.is_repair:  # a repair's own time limit considers the load
        return ""
    stall = describe_stall(history.load.late_s) if has_stalled(history) else ""
    if findings.has_wrong_data:
        is_excused = stall and history.traits.stalls_change_state
        return f"{stall}, which may have caused the damage" if is_excused else ""

    is_broken = findings.stays_broken and bool(findings.recovery.problems)
    only_lasting_damage_counts = all(period.is_disruptive for period in history.faults)
    if stall and not is_broken and not only_lasting_damage_counts:
        return f"{stall}, which may have hidden a short-lived wrong value"
    cause = judge_recovery(findings).excuse
    if cause and (is_broken or history.asserts_recovery):
        return f"{cause}, which may have delayed the recovery"
    return ""


def excuse_outcome(findings: TrialFindings, outcome: Outcome, expected: Collection[Outcome]) -> str:
    """Describe the machine load that may explain a trial's unexpected outcome, or return ""."""
    if outcome is Outcome.DEGRADED and findings.clients.lost:
        return findings.history.load.excuse or findings.history.load.crowding
    if Outcome.DEGRADED in {outcome, *expected}:
        return judge_recovery(findings).excuse
    return ""


def choose_retry(findings: TrialFindings) -> Retry:
    """Decide whether a trial without a verdict is tried again: never, as it was, or more slowly."""
    history = findings.history
    if findings.crashed or history.limits_reached or history.why_not_outrun:
        return Retry.NEVER
    if blame_seal(findings):
        return Retry.NEVER
    if has_stalled(history) or history.clock_jump:
        did_badly = findings.is_harm_proven or findings.recovery.problems or findings.clients.hung
        return Retry.SLOWER if did_badly else Retry.AGAIN
    if _is_aim_wrong(findings):
        return Retry.NEVER
    return Retry.SLOWER if history.load.was_busy else Retry.NEVER


def _is_aim_wrong(findings: TrialFindings) -> bool:
    """Return whether no message matched any of the trial's flips, although requests succeeded."""
    delivery = findings.delivery
    if delivery.receipts or not delivery.missed or findings.history.unsteady:
        return False
    return not any(answer.lost for answer in findings.clients.driven)
