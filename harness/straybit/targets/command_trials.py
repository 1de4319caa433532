"""The trials of `campaign` and `replay`. On a compose file, they get all that a test's get."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, cast

from straybit.chaos.cluster import with_workload
from straybit.chaos.faults.provoke import Provoke, ProvokedEvent, check_event
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.target import System
from straybit.targets.cluster import cluster_of
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.flip import Flip


def parse_event(text: str) -> Provoke:
    """Parse `EVENT[:NODE]`. Raises FlipIdError."""
    event, _, node = text.partition(":")
    provoke = Provoke(cast(ProvokedEvent, event), node)
    check_event(provoke)
    return provoke


@contextmanager
def open_trial(system: System, *flips: Flip, provoke: str = "", **options: Any) -> Iterator[Trial]:  # noqa: ANN401 - as for Trial
    """Yield a trial that has not begun. `options` are those of `Trial`. Raises FlipIdError.

    `provoke` is an `EVENT[:NODE]` for a compose file, and also turns on tracing.
    """
    if not isinstance(system, ComposeSystem):
        yield Trial(system, *flips, **options)
        return

    events = [parse_event(provoke)] if provoke else []
    earlier_trials = system.trials
    system.trials = Trials(system, options={"asserts_recovery": True, **options})
    try:
        cluster = cluster_of(system)
        with with_workload(cluster, is_test=False):
            trial = cluster.trial(*flips, *events, trace=bool(events))
            trial.history.is_control = all(flip.control for flip in flips)  # despite the event
            yield trial
    finally:
        system.trials = earlier_trials  # a campaign has its own rules for reusing a system
