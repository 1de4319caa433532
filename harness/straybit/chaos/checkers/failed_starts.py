"""Whether a node rejects its own files at each start, so that its restart policy tries in vain."""

from __future__ import annotations

import itertools

from straybit.chaos.history.problems import ProblemKind, short_name
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.rot import MAX_EXITS


def rejects_its_files(history: TrialHistory, node: str) -> bool:
    """Return whether a node is down because it finds its files damaged at each start.

    A check must have logged damage in each of its last starts. Exits alone prove nothing: a program
    may exit until another one is up, or a lock expires.
    Only the starts since the end of the faults count.
    """
    if history.recovery is None or not _is_down(history, node):
        return False
    name, since = short_name(node), history.recovery.began
    own_exits = (one for one in history.exits if short_name(one.service) == name and not one.host)
    exit_times = sorted(one.t for one in own_exits if one.t > since)
    starts = list(itertools.pairwise([since, *exit_times]))[-MAX_EXITS:]

    # A complaint that no check has named is by the service itself.
    by_checks = (notice for notice in history.notices if notice.by != notice.service)
    logged_at = [notice.at for notice in by_checks if short_name(notice.service) == name]
    return len(starts) == MAX_EXITS and all(
        any(began < at <= ended for at in logged_at) for began, ended in starts
    )


def _is_down(history: TrialHistory, node: str) -> bool:
    failures = (failure for probes in history.probes[-1:] for failure in probes.failures)
    down = (failure.node for failure in failures if failure.kind is ProblemKind.DOWN)
    return short_name(node) in map(short_name, down)
