"""Recover a cluster: not at all, by a rolling restart, or by a staged restore as in July 2008.

Theory of operation of the staged restore.
Wrong gossip state is on every node at once. If a single node clears it, the others send it back.
So all nodes stop first, and the restore verifies that they are silent:
nothing runs, nothing is in flight,
and two checks in a row count the same frames.
Then every node clears its state.
If a node still remembers anything, the restore names it and resumes nothing.
After that, the nodes resume in batches, the smallest region first,
and talk only to nodes that have resumed.
No step has a fixed duration:
each gate waits for its condition, and all gates share one time budget.
A restore can end at any point: at a gate, by Ctrl-C or by SIGKILL.
Every stage can be repeated, so the next restore
starts from the beginning, whether it finds nodes stopped, cleared, half resumed or dead.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection
from functools import partial
from typing import Literal, get_args

import msgspec

from straybit.backends import BackendError
from straybit.target import Time
from straybit.targets.reference.beliefs import disagreements
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.control import Control, ControlError
from straybit.targets.reference.probe import wait_steady
from straybit.targets.reference.restore_plan import RestoreStep, servers, staged_plan
from straybit.trial.steady import NotSteadyError

Recovery = Literal["none", "rolling", "staged"]

LOOK_EVERY_S = 0.05


class StageResult(msgspec.Struct, frozen=True):
    """One stage of a restore, on the monotonic clock.

    `note` says what it found, or why it is not `ok`.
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
    """A gate did not open.

    `stages` ends with the failed stage; `culprits` are the nodes to blame.
    """

    def __init__(self, message: str, culprits: tuple[str, ...]) -> None:
        super().__init__(message)
        self.culprits = culprits
        self.stages: tuple[StageResult, ...] = ()


def restore(
    cluster: Cluster,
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
    so that a test can have one that keeps its old state.
    Raises RestoreError if a gate does not open, and ValueError for an unknown recovery.
    """
    if recovery not in get_args(Recovery):
        raise ValueError(
            f"unknown recovery {recovery!r}; choose from {', '.join(get_args(Recovery))}"
        )
    log = _Stages(cluster.clock, budget_s, on_stage)
    try:
        if recovery == "rolling":
            _restart_in_turn(cluster, log)
        elif recovery == "staged":
            _restore_in_stages(cluster, log, batch, keep_state)
    except RestoreError as error:
        error.stages = tuple(log.stages)
        raise
    return Restored(recovery, tuple(log.stages))


class _Stages:
    """The stages so far, and the time that is left."""

    def __init__(
        self, clock: Time, budget_s: float, on_stage: Callable[[StageResult], None]
    ) -> None:
        self._clock = clock
        self._deadline = clock.now() + budget_s
        self._on_stage = on_stage
        self.stages: list[StageResult] = []

    @property
    def left_s(self) -> float:
        return max(0.0, self._deadline - self._clock.now())

    def stage(self, name: str, work: Callable[[], str]) -> None:
        """Run one stage; `work` returns its note."""
        began = self._clock.now()
        try:
            note, failure = work(), None
        except RestoreError as error:
            note, failure = str(error), error
        stage = StageResult(name, began, self._clock.now(), failure is None, note)
        self.stages.append(stage)
        self._on_stage(stage)
        if failure is not None:
            raise failure

    def gate(self, what: str, find_problems: Callable[[], dict[str, str]]) -> None:
        """Wait until `find_problems` reports no service.

        Raises RestoreError if the budget runs out first.
        """
        found: dict[str, str] = {}

        def is_open() -> bool:
            found.clear()
            found.update(find_problems())
            return not found

        if not self._clock.wait_until(is_open, self.left_s, every_s=LOOK_EVERY_S):
            raise RestoreError(f"{what}: {'; '.join(list(found.values())[:3])}", tuple(found))


def _restart_in_turn(cluster: Cluster, log: _Stages) -> None:
    """Restart one server after another, until the budget runs out.

    A server's storage node and gossip node restart together, as on a real server.
    """
    for server in servers(cluster.topology):
        names = [service.name for service in server]
        if not log.left_s:
            raise RestoreError(f"the rolling restart ran out of time before {names[0]}", ())
        log.stage(f"restart {' and '.join(names)}", partial(_restart, cluster, names))


def _restart(cluster: Cluster, names: list[str]) -> str:
    failed: dict[str, str] = {}

    def one(name: str) -> None:
        try:
            cluster.restart(name)
        except BackendError as error:
            failed[name] = str(error)

    cluster.side_by_side(one, names)
    if failed:
        raise RestoreError("; ".join(failed.values()), tuple(failed))
    return ""


def _restore_in_stages(
    cluster: Cluster, log: _Stages, batch: int, keep_state: Collection[str]
) -> None:
    resumed: list[str] = []

    def perform(step: RestoreStep) -> str:
        names = list(step.services)
        match step.what:
            case "stop":
                return _stop(cluster, names)
            case "silence":
                return _wait_silent(cluster, log, names)
            case "clear":
                return _call_all(
                    cluster,
                    lambda control: control.clear(),
                    [n for n in names if n not in keep_state],
                )
            case "cleared":
                return _check_cleared(cluster, names)
            case "batch":
                resumed.extend(names)
                return _resume(cluster, log, names, tuple(resumed))
            case "region":
                return _wait_healthy(cluster, log, tuple(resumed))

    for step in staged_plan(cluster.topology, batch):
        log.stage(step.name, partial(perform, step))


def _stop(cluster: Cluster, names: list[str]) -> str:
    """Stop all services.

    Restart those that are out of service first, because they may have state on disk.
    """
    absent = [name for name in names if not cluster.in_service(name)]
    _restart(cluster, absent)
    _call_all(cluster, lambda control: control.stop(), names)
    return f"restarted first: {', '.join(absent)}" if absent else ""


def _call_all(cluster: Cluster, call: Callable[[Control], None], names: list[str]) -> str:
    failed = {
        n: str(error)
        for n, error in cluster.each(call, names).items()
        if isinstance(error, ControlError)
    }
    if failed:
        raise RestoreError("; ".join(failed.values()), tuple(failed))
    return f"{len(names)} services"


def _wait_silent(cluster: Cluster, log: _Stages, names: list[str]) -> str:
    """Wait until nothing runs, nothing is in flight,
    and two checks in a row count the same frames.
    """
    before: dict[str, float] = {}

    def find_problems() -> dict[str, str]:
        found: dict[str, str] = {}
        looks = cluster.each(
            lambda control: (control.view(), control.metric("straybit_frames_total")), names
        )
        for name, look in looks.items():
            if isinstance(look, ControlError):
                found[name] = str(look)
                continue
            view, frames = look
            if view.state != "stopped" or view.inflight:
                found[name] = f"{name} is {view.state} with {view.inflight} requests in flight"
            elif before.get(name) != frames:
                found[name] = f"{name} still gossips"
            before[name] = frames
        return found

    log.gate("traffic did not stop", find_problems)
    return f"no new messages after {sum(before.values()):.0f}"


def _check_cleared(cluster: Cluster, names: list[str]) -> str:
    """Check once that no service remembers other members, or wrong values of its own."""
    kept: dict[str, str] = {}
    for name, view in cluster.views(names).items():
        owner = cluster.server(name)
        own = {n: said for n, said in cluster.said.items() if n == owner}
        if isinstance(view, ControlError):
            kept[name] = str(view)
        elif others := sorted(view.entries.keys() - {owner}):
            kept[name] = f"{name} still remembers {', '.join(others)}"
        elif view.entries and (lines := disagreements(name, view.entries, own)):
            kept[name] = lines[0]
    if kept:
        raise RestoreError(f"not cleared: {'; '.join(kept.values())}", tuple(kept))
    return f"{len(names)} services know only themselves"


def _resume(cluster: Cluster, log: _Stages, group: list[str], so_far: tuple[str, ...]) -> str:
    """Let `group` talk to the services resumed `so_far`,
    which include the group, until their views agree.
    """
    members = {s.name for s in cluster.topology.members()}
    contacts = [name for name in so_far if name in members]
    _call_all(cluster, lambda control: control.resume(contacts), group)

    def find_problems() -> dict[str, str]:
        # each line begins with the name of a service
        return {re.split(r"[ :']", line)[0]: line for line in cluster.disagreements(so_far)}

    log.gate("the batch does not agree", find_problems)
    return f"{len(contacts)} members agree"


def _wait_healthy(cluster: Cluster, log: _Stages, so_far: tuple[str, ...]) -> str:
    """Wait until requests succeed through every resumed balancer, five probes in a row."""
    try:
        wait_steady(cluster, budget_s=log.left_s, names=so_far)
    except NotSteadyError as error:
        raise RestoreError(str(error), ()) from None
    return "steady"
