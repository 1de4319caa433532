"""Wait for a reference cluster to start: every service answers, and all views agree."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.readiness import POLL_S, Watched, await_call
from straybit.chaos.steady import await_no_problems
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.control import Control, ControlError, NodeSilentError
from straybit.targets.reference.service_names import member_names, service_names
from straybit.targets.reference.stepped.script import introductions

MAX_PROBLEMS_SHOWN = 3


def await_held(
    control: Control, watched: Watched, *, budget_s: float, every_s: float = POLL_S
) -> None:
    """Wait until a service has started and is ready to be resumed.

    Raises BackendError if it exits or takes longer than `budget_s`.
    """

    def require_held() -> None:
        state = control.healthz().state
        if state != "held":
            raise NodeSilentError(f"{control.name} is {state}, not held")

    await_call(require_held, control.name, watched, budget_s, every_s, NodeSilentError)


def resume_restarted(control: Control, watched: Watched, *, budget_s: float) -> None:
    """Wait for a service that was restarted, and resume it.

    Raises BackendError and ControlError.
    """
    await_held(control, watched, budget_s=budget_s * control.slow_motion)
    control.resume()


def await_agreement(cluster: ReferenceCluster, *, budget_s: float) -> None:
    """Wait until every view matches what the members announce about themselves.

    Raises BackendError.
    """
    member_count = len(cluster.topology.members())
    incomplete = service_names(cluster.topology)

    def lists_all_members(name: str) -> bool:
        view = cluster.views([name])[name]
        return not isinstance(view, ControlError) and len(view.entries) >= member_count

    def probe() -> Sequence[str]:
        # Comparing all views is slow, so first wait until each of them is complete.
        while incomplete and lists_all_members(incomplete[0]):
            del incomplete[0]
        return incomplete or cluster.disagreements()

    timed_out = await_no_problems(
        probe, cluster.clock, budget_s, give_up=cluster.exits, every_s=POLL_S
    )
    if timed_out and (disagreements := cluster.disagreements()):
        raise _agreement_error(cluster, disagreements, budget_s)


def _agreement_error(
    cluster: ReferenceCluster, disagreements: Sequence[str], budget_s: float
) -> BackendError:
    crashes = [f"{exit.service} exited with status {exit.status}" for exit in cluster.exits()]
    problems = [*crashes, *disagreements]
    details = "; ".join(problems[:MAX_PROBLEMS_SHOWN])
    if len(problems) > MAX_PROBLEMS_SHOWN:
        details += f" and {len(problems) - MAX_PROBLEMS_SHOWN} more"

    if crashes:
        error = BackendError(f"the cluster could not reach agreement: {details}")
    else:
        error = BackendError(
            f"the cluster did not reach agreement within {budget_s:g} s: {details}"
        )
    error.slow = not crashes
    return error


def make_ready(
    cluster: ReferenceCluster, watched: Watched, *, budget_s: float, every_s: float = POLL_S
) -> None:
    """Wait for all services to start, then resume them. Raises BackendError and ControlError."""
    budget_s *= cluster.slow_motion

    def await_service(name: str) -> None:
        await_held(cluster.control(name), watched, budget_s=budget_s, every_s=every_s)

    cluster.side_by_side(await_service, service_names(cluster.topology))
    resume_all(cluster, budget_s=budget_s)


def resume_all(cluster: ReferenceCluster, *, budget_s: float) -> None:
    """Resume all services, and wait until their views agree.

    Raises BackendError and ControlError.
    """
    names = service_names(cluster.topology)
    cluster.side_by_side(lambda name: cluster.control(name).resume(), names)
    if not cluster.spec.ticks or cluster.clock is LIVE:
        # Without timers, members do not contact each other. With them, it takes several rounds.
        for caller, peer in introductions(member_names(cluster.topology)):
            cluster.control(caller).exchange(peer)
    await_agreement(cluster, budget_s=budget_s)
