"""Tell a broken service from one that is only slow, or waits for a blocked outside host.

Each excuse needs evidence about every node that still fails. Without that, the trial fails.
"""

from __future__ import annotations

from collections.abc import Collection

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import net_time_s
from straybit.chaos.history.hindrances import Hindrance, HindranceKind
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind, short_name
from straybit.chaos.history.records import TrialHistory

NOT_UP = frozenset({ProblemKind.DOWN, ProblemKind.UNHEALTHY})
"""The kinds of problem that a node has while it starts. Any other is a wrong answer."""
MAY_TIME_OUT = frozenset({ProblemKind.FAILED_REQUEST, ProblemKind.UNHEALTHY})
"""The kinds of problem that a slow answer can cause. Unreadable data is not among them."""
MIN_LOST_SHARE = 0.25
"""The share of a wait that load must have taken for the machine to count as busy."""
SLOW_PROBE_S = 2.0
"""The time after which a failed probe counts as a timeout, and not as an error."""
RECENT_ROUNDS = 3
"""How many of the last rounds of probes are searched for a sign that a service answers."""
MAX_NAMED_HOSTS = 3


def excuse_slowness(findings: TrialFindings, limit_s: float) -> str:
    """Explain how load on the test machine may have delayed a recovery, or return ""."""
    history = findings.history
    if not (load := history.load.excuse or history.load.overload):
        return ""
    if _is_still_starting(findings):
        return f"{findings.recovery.failures[0].node} was still starting, and {load}"
    if _answers_slowly(findings, limit_s):
        return f"the system had worked again before a probe timed out, and {load}"
    return ""


def _is_still_starting(findings: TrialFindings) -> bool:
    """Return whether every failing node is still starting, on a machine that stayed busy."""
    history, bounds = findings.history, findings.recovery
    starting = _nodes_with(history, HindranceKind.STARTING)
    has_exited = any(short_name(exit.service) in starting for exit in history.exits)
    if has_exited or not _are_not_up(bounds.failures, starting):
        return False
    return _was_busy(history, bounds.at_least_s, since=bounds.broken_since)


def _answers_slowly(findings: TrialFindings, limit_s: float) -> bool:
    """Return whether a recovery was in time, and only machine load made later probes time out."""
    history = findings.history
    rounds = history.rounds(TrialStage.RECOVERY)
    kinds = {failure.kind for failure in findings.recovery.failures}
    if not kinds or not kinds <= MAY_TIME_OUT or findings.data_problems:
        return False
    if all(one.failures for one in rounds[-RECENT_ROUNDS:]):
        return False
    since = findings.recovery.since or 0.0
    first_good = next(one for one in rounds if not one.failures)
    if net_time_s(history, first_good.began - since, since=since) > limit_s:
        return False
    for result in rounds[-1].results:
        took_s = result.ended - result.began
        is_timeout = took_s >= SLOW_PROBE_S and _was_busy(history, took_s, since=result.began)
        if result.failures and not is_timeout:
            return False
    return True


def _was_busy(history: TrialHistory, seconds: float, *, since: float) -> bool:
    """Return whether the test machine lost a large share of a time span to other load."""
    return seconds - net_time_s(history, seconds, since=since) > MIN_LOST_SHARE * seconds


def blame_seal(findings: TrialFindings) -> str:
    """Explain a failed recovery by the sealed copy's blocking of a service's outside calls.

    Return an empty string unless that explains all failures of the trial.
    """
    history = findings.history
    blocked = _nodes_with(history, HindranceKind.NEW_BLOCKED_CALL)
    if not blocked or findings.has_wrong_data:
        return ""
    has_other_crash = any(short_name(node) not in blocked for node in findings.crashed)
    if has_other_crash or not _are_not_up(findings.recovery.failures, blocked):
        return ""
    cause = next(one for one in history.hindrances if one.kind is HindranceKind.NEW_BLOCKED_CALL)
    return f"{cause.node} did not come back, and {describe_blocked_call(cause)}"


def describe_blocked_call(hindrance: Hindrance) -> str:
    """Describe a service's outside calls that the sealed copy blocked, and how to allow them.

    The last sentence has no full stop.
    """
    hosts = ", ".join(hindrance.hosts[:MAX_NAMED_HOSTS])
    return (
        f"the seal of the copy has blocked the calls of {hindrance.caller} to {hosts}. "
        "If a new container needs them, add HOST:PORT to `may_call` in x-straybit"
    )


def _nodes_with(history: TrialHistory, kind: HindranceKind) -> set[str]:
    return {short_name(one.node) for one in history.hindrances if one.kind is kind}


def _are_not_up(failures: Collection[Problem], nodes: Collection[str]) -> bool:
    """Return whether probes have failed, but only because some of the given nodes are not up."""
    return bool(failures) and all(
        failure.kind in NOT_UP and short_name(failure.node) in nodes for failure in failures
    )
