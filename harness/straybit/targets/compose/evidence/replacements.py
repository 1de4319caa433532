"""Judge the containers that a test has replaced outside its trials.

The next workload forgets the writes of the last one, so no later trial would miss them.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Sequence

from straybit.backends.clock import LIVE
from straybit.chaos.checkers.ledger import check_ledger
from straybit.chaos.checkers.readings import find_owed
from straybit.chaos.errors import LateHarmError
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.steady import await_no_problems
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.trial.prober import OVERRUN_FACTOR
from straybit.chaos.trial.trials import Trials
from straybit.chaos.workload.runner import Workload
from straybit.chaos.workload.session import StoreSession
from straybit.targets.compose.system import START_POLL_S, ComposeSystem


class ReplacementCheck:
    """Checks each new container once, unless a trial or a timed repair has judged it."""

    def __init__(self, system: ComposeSystem) -> None:
        self._system = system
        self._host = system.backend
        self._checked_at = LIVE.now()

    def __call__(self, workload: Workload | None) -> None:
        """Raise LateHarmError if a new container crashes, stays broken, or lacks writes."""
        trials = self._system.trials
        if not isinstance(trials, Trials):
            return
        since = max(self._checked_at, _last_judged_at(trials))
        replaced = self._host.services.replacements.replaced_since(since)
        self._checked_at = LIVE.now()
        if not replaced or self._host.away():
            return

        sessions = workload.sessions if workload else ()
        timeout_s = OVERRUN_FACTOR * budgets_with(trials.budgets or {})["recovered"]
        problems = await_no_problems(
            lambda: self._find_problems(sessions),
            LIVE,
            timeout_s,
            give_up=lambda: self._crashes(replaced, since),
            every_s=START_POLL_S,
        )
        if any(exit.host and exit.t >= self._checked_at for exit in self._host.exits()):
            return  # the machine is to blame
        if harm := self._crashes(replaced, since) or problems:
            trials.late_harm.forget()
            nodes = ", ".join(map(self._host.node_of, replaced))
            raise LateHarmError(f"The cluster broke after {nodes} got a new container: {harm[0]}")

    def _find_problems(self, sessions: Sequence[StoreSession]) -> list[str]:
        health = self._system.health
        problems = health.absent() or health.failures()
        return problems or [line for session in sessions for line in _find_harm(session)]

    def _crashes(self, names: Collection[str], since: float) -> list[str]:
        exits = [exit for exit in self._host.exits() if exit.t >= since and not exit.host]
        return [f"{exit.service} has exited" for exit in exits if exit.service in names]


def _last_judged_at(trials: Trials) -> float:
    ends = [trial.released_at for trial in trials.made]
    ends += [repair.history.ended for repair in trials.repairs]
    return max(filter(None, ends), default=-math.inf)


def _find_harm(session: StoreSession) -> Iterator[str]:
    """Yield what is wrong with the writes, apart from what a trial has already found."""
    ledger = check_ledger(session.so_far())
    known = {write.key for write in (*ledger.lost, *ledger.changed)}
    holdings = session.read_everywhere(TrialStage.INTERLUDE)
    for node, reading in holdings.items():
        if reading.error and node in session.layout.readers and node not in ledger.unreadable:
            yield f"{node} cannot be read: {reading.error}"
        if set(reading.changed) - known:
            yield f"an acknowledged write is changed on {node}"

    missing = {node: set(keys) for node, keys in find_owed(session.so_far(), holdings).items()}
    if holdings:
        by_node = (set(reading.missing) for reading in holdings.values())
        missing["every node"] = set.intersection(*by_node)
    for place, keys in missing.items():
        if lost := keys - known:
            yield f"{len(lost)} of {ledger.acknowledged} acknowledged writes are missing on {place}"
