"""Wait for a reference cluster to start: every service answers, and all views agree."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import dropwhile

from straybit.backends import BackendError
from straybit.backends.readiness import POLL_S, Watched, await_call
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.control import Control, ControlError, NodeSilentError
from straybit.targets.reference.stepped.script import introductions
from straybit.trial.steady import await_nothing_wrong


def await_held(
    control: Control, watched: Watched, *, budget_s: float, every_s: float = POLL_S
) -> None:
    """Return when a service has started and waits to be resumed.

    Raises BackendError if it dies or `budget_s` pass.
    """

    def look() -> None:
        state = control.healthz().state
        if state != "held":
            raise NodeSilentError(f"{control.name} is {state}, not held")

    await_call(look, control.name, watched, budget_s, every_s, NodeSilentError)


def resume_restarted(control: Control, watched: Watched, *, budget_s: float) -> None:
    """Wait for a service that was started again, and let it run.

    Raises BackendError and ControlError.
    """
    await_held(control, watched, budget_s=budget_s)
    control.resume()


def await_agreement(cluster: Cluster, *, budget_s: float) -> None:
    """Return when every view lists every member as that member describes itself.

    Raises BackendError.
    """
    behind = [service.name for service in cluster.topology.services()]

    def lists_all(name: str) -> bool:
        view = cluster.views([name])[name]
        return not isinstance(view, ControlError) and len(view.entries) >= len(
            cluster.topology.members()
        )

    def probe() -> Sequence[str]:
        behind[:] = dropwhile(
            lists_all, behind
        )  # comparing all views at every look would take most of the start
        return behind or cluster.disagreements()

    is_late = await_nothing_wrong(
        probe, cluster.clock, budget_s, give_up=cluster.exits, every_s=POLL_S
    )
    if is_late and (lines := cluster.disagreements()):
        crashed = [f"{exit.service} ended with {exit.status}" for exit in cluster.exits()]
        lines = (*crashed, *lines)
        more = f" and {len(lines) - 3} more" if len(lines) > 3 else ""
        what = (
            "could not reach agreement"
            if crashed
            else f"did not reach agreement within {budget_s:g} s"
        )
        error = BackendError(f"the cluster {what}: {'; '.join(lines[:3])}{more}")
        error.slow = not crashed
        raise error


def make_ready(
    cluster: Cluster, watched: Watched, *, budget_s: float, every_s: float = POLL_S
) -> None:
    """Wait until every service answers, then let them run. Raises BackendError and ControlError."""
    names = [service.name for service in cluster.topology.services()]
    cluster.side_by_side(
        lambda n: await_held(cluster.control(n), watched, budget_s=budget_s, every_s=every_s), names
    )
    let_run(cluster, budget_s=budget_s)


def let_run(cluster: Cluster, *, budget_s: float) -> None:
    """Let all services run, and return when their views agree.

    Raises BackendError and ControlError.
    """
    names = [service.name for service in cluster.topology.services()]
    cluster.side_by_side(lambda name: cluster.control(name).resume(), names)
    if not cluster.spec.ticks:
        for caller, peer in introductions([member.name for member in cluster.topology.members()]):
            cluster.control(caller).exchange(peer)
    await_agreement(cluster, budget_s=budget_s)
