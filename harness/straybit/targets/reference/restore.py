"""Recover a cluster: not at all, by a rolling restart, or by a staged restore as in July 2008.

Theory of operation of the staged restore.
Wrong gossip state is on every node at once. If a single node clears it, the others send it back.
So all nodes stop first, and the restore verifies that they are idle:
every node is stopped, no request is in flight,
and the frame counts are the same in two consecutive checks.
Then every node clears its state.
If any state remains on a node, the restore fails, reports that node, and leaves all nodes stopped.
After that, the nodes resume in batches, the smallest region first,
and talk only to nodes that have resumed.
No step has a fixed duration:
a *gate* waits for the condition that ends a stage, and all gates share one time budget.
A restore can be cut short at any point: by a gate's timeout, by Ctrl-C or by SIGKILL.
Every stage can be repeated, so the next restore simply starts from the beginning,
whether it finds nodes stopped, cleared, half resumed or dead.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection
from functools import partial
from typing import Literal, get_args

import msgspec

from straybit.backends import BackendError
from straybit.chaos.steady import NotSteadyError
from straybit.target import Time
from straybit.targets.reference.beliefs import disagreements
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.control import Control, ControlError, View
from straybit.targets.reference.inspector import error_messages
from straybit.targets.reference.probe import wait_steady
from straybit.targets.reference.restore_plan import RestoreStep, servers, staged_plan
from straybit.targets.reference.service_names import member_names

Recovery = Literal["none", "rolling", "staged"]

POLL_INTERVAL_S = 0.05
MAX_PROBLEMS_SHOWN = 3


class StageResult(msgspec.Struct, frozen=True):
    """One stage of a restore, on the monotonic clock.

    `note` summarises the result, or explains the failure if `ok` is false.
    """

    name: str
    began: float
    ended: float
    ok: bool = True
    note: str = ""


class Restored(msgspec.Struct, frozen=True):
    """The result of a restore that passed every gate."""

    recovery: Recovery
    stages: tuple[StageResult, ...]


class RestoreError(RuntimeError):
    """A stage of a restore failed.

    `stages` ends with the failed stage; `culprits` are the nodes that caused the failure.
    """

    def __init__(self, message: str, culprits: tuple[str, ...]) -> None:
        super().__init__(message)
        self.culprits = culprits
        self.stages: tuple[StageResult, ...] = ()


def restore(
    cluster: ReferenceCluster,
    recovery: Recovery,
    *,
    budget_s: float = 15.0,
    batch: int = 2,
    keep_state: Collection[str] = (),
    on_stage: Callable[[StageResult], None] = lambda _: None,
) -> Restored:
    """Recover a cluster within `budget_s`, and return the stages. Call `on_stage` after each stage.

    `batch` is the number of servers that resume at a time.
    `keep_state` names services that are not cleared,
    so that a test can simulate a service that keeps its old state.
    Raises RestoreError if a stage fails, and ValueError for an unknown recovery.
    """
    if recovery not in get_args(Recovery):
        raise ValueError(
            f"unknown recovery {recovery!r}; choose from {', '.join(get_args(Recovery))}"
        )
    runner = _StageRunner(cluster.clock, budget_s, on_stage)
    try:
        if recovery == "rolling":
            _restart_in_turn(cluster, runner)
        elif recovery == "staged":
            _restore_in_stages(cluster, runner, batch, keep_state)
    except RestoreError as error:
        error.stages = tuple(runner.stages)
        raise
    return Restored(recovery, tuple(runner.stages))


class _StageRunner:
    """Runs the stages of a restore within one time budget, and collects their results."""

    def __init__(
        self, clock: Time, budget_s: float, on_stage: Callable[[StageResult], None]
    ) -> None:
        self._clock = clock
        self._deadline = clock.now() + budget_s
        self._on_stage = on_stage
        self.stages: list[StageResult] = []

    @property
    def remaining_s(self) -> float:
        return max(0.0, self._deadline - self._clock.now())

    def stage(self, name: str, work: Callable[[], str]) -> None:
        """Run one stage; `work` returns its note."""
        began = self._clock.now()
        failure = None
        try:
            note = work()
        except RestoreError as error:
            note = str(error)
            failure = error
        stage = StageResult(name, began, self._clock.now(), failure is None, note)
        self.stages.append(stage)
        self._on_stage(stage)
        if failure is not None:
            raise failure

    def gate(self, failure: str, find_problems: Callable[[], dict[str, str]]) -> None:
        """Poll until `find_problems` returns an empty dict. Its keys are service names.

        If the budget runs out first, raises RestoreError with a message that begins with `failure`.
        """
        problems: dict[str, str] = {}

        def is_open() -> bool:
            nonlocal problems
            problems = find_problems()
            return not problems

        if not self._clock.wait_until(is_open, self.remaining_s, every_s=POLL_INTERVAL_S):
            details = "; ".join(list(problems.values())[:MAX_PROBLEMS_SHOWN])
            raise RestoreError(f"{failure}: {details}", tuple(problems))


def _restart_in_turn(cluster: ReferenceCluster, runner: _StageRunner) -> None:
    """Restart one server after another, until the budget runs out.

    A server's storage node and gossip node restart together, as on a real server.
    """
    for server in servers(cluster.topology):
        names = [service.name for service in server]
        if not runner.remaining_s:
            raise RestoreError(f"the rolling restart ran out of time before {names[0]}", ())
        runner.stage(f"restart {' and '.join(names)}", partial(_restart, cluster, names))


def _restart(cluster: ReferenceCluster, names: list[str]) -> str:
    failed: dict[str, str] = {}

    def restart_service(name: str) -> None:
        try:
            cluster.restart(name)
        except BackendError as error:
            failed[name] = str(error)

    cluster.side_by_side(restart_service, names)
    if failed:
        raise RestoreError("; ".join(failed.values()), tuple(failed))
    return ""


def _restore_in_stages(
    cluster: ReferenceCluster, runner: _StageRunner, batch: int, keep_state: Collection[str]
) -> None:
    resumed: list[str] = []

    def run_step(step: RestoreStep) -> str:
        names = list(step.services)
        match step.what:
            case "stop":
                return _stop(cluster, names)
            case "silence":
                return _wait_idle(cluster, runner, names)
            case "clear":
                to_clear = [name for name in names if name not in keep_state]
                return _call_all(cluster, lambda control: control.clear(), to_clear)
            case "cleared":
                return _check_cleared(cluster, names)
            case "batch":
                resumed.extend(names)
                return _resume(cluster, runner, names, tuple(resumed))
            case "region":
                return _wait_healthy(cluster, runner, tuple(resumed))

    for step in staged_plan(cluster.topology, batch):
        runner.stage(step.name, partial(run_step, step))


def _stop(cluster: ReferenceCluster, names: list[str]) -> str:
    """Stop all services.

    Exited or paused services are restarted first, so that their state on disk can be cleared.
    """
    out_of_service = [name for name in names if not cluster.in_service(name)]
    _restart(cluster, out_of_service)
    _call_all(cluster, lambda control: control.stop(), names)
    return f"restarted first: {', '.join(out_of_service)}" if out_of_service else ""


def _call_all(cluster: ReferenceCluster, call: Callable[[Control], None], names: list[str]) -> str:
    failed = error_messages(cluster.each(call, names))
    if failed:
        raise RestoreError("; ".join(failed.values()), tuple(failed))
    return f"{len(names)} services"


def _wait_idle(cluster: ReferenceCluster, runner: _StageRunner, names: list[str]) -> str:
    """Wait until all services are stopped and idle, and their frame counts no longer change."""
    frame_counts: dict[str, float] = {}

    def read_activity(control: Control) -> tuple[View, float]:
        return control.view(), control.metric("straybit_frames_total")

    def find_problems() -> dict[str, str]:
        problems: dict[str, str] = {}
        for name, reply in cluster.each(read_activity, names).items():
            if isinstance(reply, ControlError):
                problems[name] = str(reply)
                continue
            view, frame_count = reply
            if view.state != "stopped" or view.inflight:
                problems[name] = f"{name} is {view.state} with {view.inflight} requests in flight"
            elif frame_counts.get(name) != frame_count:
                problems[name] = f"{name} is still gossiping"
            frame_counts[name] = frame_count
        return problems

    runner.gate("traffic did not stop", find_problems)
    return f"no new messages after {sum(frame_counts.values()):.0f}"


def _check_cleared(cluster: ReferenceCluster, names: list[str]) -> str:
    """Check once that no service remembers other members, or wrong values of its own."""
    problems: dict[str, str] = {}
    for name, view in cluster.views(names).items():
        if isinstance(view, ControlError):
            problems[name] = str(view)
        elif leftover := _describe_leftover_state(cluster, name, view):
            problems[name] = leftover
    if problems:
        raise RestoreError(f"not cleared: {'; '.join(problems.values())}", tuple(problems))
    return f"{len(names)} services know only themselves"


def _describe_leftover_state(cluster: ReferenceCluster, name: str, view: View) -> str:
    """Describe any state that remains in a service's view. Return "" if the view is clear."""
    if not view.entries:
        return ""
    own_member = cluster.server(name)
    others = sorted(view.entries.keys() - {own_member})
    if others:
        return f"{name} still remembers {', '.join(others)}"

    announced = {}
    if own_member in cluster.said:
        announced[own_member] = cluster.said[own_member]
    differences = disagreements(name, view.entries, announced)
    return differences[0] if differences else ""


def _resume(
    cluster: ReferenceCluster, runner: _StageRunner, group: list[str], resumed: tuple[str, ...]
) -> str:
    """Resume `group`, and wait until the views of all `resumed` services agree.

    `resumed` includes `group`. The group may contact only the services in `resumed`.
    """
    members = member_names(cluster.topology)
    contacts = [name for name in resumed if name in members]
    _call_all(cluster, lambda control: control.resume(contacts), group)

    def find_problems() -> dict[str, str]:
        problems = {}
        for line in cluster.disagreements(resumed):
            service = re.split(r"[ :']", line)[0]  # each line begins with the name of a service
            problems[service] = line
        return problems

    runner.gate("the batch does not agree", find_problems)
    return f"{len(contacts)} members agree"


def _wait_healthy(cluster: ReferenceCluster, runner: _StageRunner, resumed: tuple[str, ...]) -> str:
    """Wait until requests succeed through every resumed balancer, five probes in a row."""
    try:
        wait_steady(cluster, budget_s=runner.remaining_s, names=resumed)
    except NotSteadyError as error:
        raise RestoreError(str(error), ()) from None
    return "steady"
