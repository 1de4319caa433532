"""Judge the containers that a test has replaced outside its trials.

The next workload forgets the writes of the last one, so no later trial would miss them.
"""

from __future__ import annotations

import math
from collections.abc import Collection

from straybit.backends.clock import LIVE
from straybit.chaos.errors import LateHarmError
from straybit.chaos.history.problems import sentences
from straybit.chaos.steady import await_no_problems
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.trial.prober import OVERRUN_FACTOR
from straybit.chaos.trial.trials import Trials
from straybit.chaos.workload.capabilities import SpotChecker
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.targets.compose.system.readiness import START_POLL_S
from straybit.targets.compose.system.system import ComposeSystem


class ReplacementCheck:
    """Checks that containers still work after a test has recreated them outside any trial.

    Each is checked once, unless a trial or a timed repair step has already checked it.
    """

    def __init__(self, system: ComposeSystem) -> None:
        self._system = system
        self._host = system.backend
        self._checked_at = LIVE.now()

    def __call__(self, workloads: WorkloadSet | None) -> None:
        """Raise LateHarmError if a replaced container crashes, stays broken, or has lost writes."""
        trials = self._system.trials
        if not isinstance(trials, Trials):
            return
        since = max(self._checked_at, _last_judged_at(trials))
        replaced = self._host.services.replacements.replaced_since(since)
        self._checked_at = LIVE.now()
        if not replaced or self._host.away():
            return

        timeout_s = OVERRUN_FACTOR * budgets_with(trials.budgets or {})["recovered"]
        problems = await_no_problems(
            lambda: self._find_problems(workloads),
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

    def _find_problems(self, workloads: WorkloadSet | None) -> list[str]:
        health = self._system.health
        problems = list(sentences(health.absent() or health.failures()))
        checkers = SpotChecker.among(workloads or ())
        return problems or [line for checker in checkers for line in checker.find_new_harm()]

    def _crashes(self, names: Collection[str], since: float) -> list[str]:
        exits = [exit for exit in self._host.exits() if exit.t >= since and not exit.host]
        return [f"{exit.service} has exited" for exit in exits if exit.service in names]


def _last_judged_at(trials: Trials) -> float:
    ends = [trial.released_at for trial in trials.made]
    ends += [repair.history.ended for repair in trials.repairs]
    return max(filter(None, ends), default=-math.inf)
