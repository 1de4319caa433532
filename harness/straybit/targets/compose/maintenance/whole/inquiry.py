"""Find out by experiments why a service has not come back.

If it works after one more start, it had only started too early.
If it only works without the files of its last run, one of those was in its way.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import PurePosixPath

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.guardian import DockerCall
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.dependents import find_failed_dependent, stores_work_since
from straybit.chaos.history.problems import sentences
from straybit.chaos.history.records import Diagnosis, TrialHistory
from straybit.chaos.steady import await_no_problems
from straybit.targets.compose.callers.requests import SETTLE_S
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.compose_commands import ComposeCommands
from straybit.targets.compose.containers.layer import read_layer
from straybit.targets.compose.disks.stops import kill_each
from straybit.targets.compose.disks.volumes import mounts_of, point_around, volumes_in
from straybit.targets.compose.evidence.recent_logs import lines_since
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for
from straybit_faults.disk.protocol import VOLUMES, FindPaths
from straybit_faults.disk.traces import PROCESS_FILE_ENDINGS, is_named_for_process

MAX_NAMED_FILES = 3


class Inquiry:
    """For the fault that has just started the services. Calling it raises BackendError."""

    def __init__(
        self, system: ComposeSystem, copy: ApplicationCopy, *, follows_depends_on: bool
    ) -> None:
        self._system = system
        self._host = system.backend
        self._services = system.backend.services
        self._copy = copy
        self._follows_depends_on = follows_depends_on
        self._at = LIVE.now()
        self._timeout_s = 0.0

    def __call__(self, history: TrialHistory) -> None:
        """Give that fault its `obstacle`, if it is the last one of this history and has none."""
        period = history.faults[-1] if history.faults else None
        if period is None or period.obstacle or not period.began < self._at <= (period.ended or 0):
            return
        name = find_failed_dependent(history, Risk.NO_RECOVERY)
        if history.halt or not self._host.callers.has_check(name):
            return
        self._host.investigate = lambda _: None
        self._timeout_s = history.budgets["recovered"]
        log = "\n".join(lines_since(self._services, name, period.began))
        with waiting_for(f"experiments that show why {name} does not work"):
            early_start = self._explain_if_early(name, history)
            kill_each(self._services, [name])
            self._services.start_together([name])
            if self._works(name):
                period.obstacle = early_start
            elif name not in self._services.replacements.replaced_since(period.began):
                period.obstacle = self._try_without_files(name, log)
        self._host.investigated_at = LIVE.now()

    def _works(self, name: str) -> bool:
        services, since = self._services, LIVE.now()
        starts = services.starts(name)
        return not await_no_problems(
            lambda: sentences(self._host.callers.find_problems(name, since)),
            LIVE,
            self._timeout_s,
            give_up=lambda: services.ended(name) or services.starts(name) > starts,
            every_s=SETTLE_S,
        )

    # -- the order ---------------------------------------------------------------------------------

    def _explain_if_early(self, name: str, history: TrialHistory) -> Diagnosis | None:
        services, service = self._services, service_of(name)
        callees = {link.callee for link in self._host.callers.links if link.caller == service}
        needed = [other for other in services.names if service_of(other) in callees]
        ready_at = max([stores_work_since(history), *map(services.started_at, needed)])
        if not needed or services.started_at(name) > ready_at:
            return None
        exit = services.ended(name)
        policy = services.details[name].host_config.restart_policy.name
        return explain_early_start(
            service,
            sorted(set(map(service_of, needed))),
            how=_describe_surrender(exit.status if exit else None, policy),
            follows_depends_on=self._follows_depends_on,
        )

    # -- leftover files ----------------------------------------------------------------------------

    def _try_without_files(self, name: str, log: str) -> Diagnosis | None:
        services, service = self._services, service_of(name)
        kill_each(services, [name])
        mounts = mounts_of(services.details[name])
        in_layer = read_layer(self._copy.engine, services.id_of(name), skip=mounts).files
        named = [path for path in in_layer if PurePosixPath(path).name in log]
        suspects = [
            *self._remove_locks(name, log),
            *(named or filter(is_named_for_process, in_layer)),
        ]

        compose = ComposeCommands(
            self._system.backend.services,
            self._copy,
            guardian=self._system.disks.guardian,
            with_jobs=False,
        )
        with compose.stopping(services.replicas_of(service)):
            compose.relabel([service])
            compose.create([service])
        if compose.up() or not self._works(name):
            return None
        return explain_leftovers(service, sorted(suspects, key=is_named_for_process, reverse=True))

    def _remove_locks(self, name: str, log: str) -> list[str]:
        """Remove those in its volumes that its log names. Any other file there may be data."""
        disks, mounts = self._system.disks, mounts_of(self._services.details[name])
        if not (volumes := volumes_in(mounts)):
            return []
        with disks.reading(volumes) as agent:
            pattern = f"(?i).*(?:{'|'.join(PROCESS_FILE_ENDINGS)})$"
            paths = agent.ask(FindPaths(mounts, pattern), list[str])
        locks = [path for path in paths if PurePosixPath(path).name in log]
        for path in locks:
            point = point_around(path, mounts)
            options = [f"--label={key}={value}" for key, value in disks.labels.items()]
            options += [*CONFINEMENT, f"--mount=src={mounts[point]},dst={VOLUMES},volume-nocopy"]
            removal = ["--entrypoint=rm", disks.image, "-f", VOLUMES + path.removeprefix(point)]
            disks.guardian.do(DockerCall(("run", "--rm", *options, *removal)))
        return locks


def _describe_surrender(status: int | None, policy: str) -> str:
    if status is None:
        return "kept running without ever trying again"
    if policy != "on-failure":
        return "exited"
    if status == 0:
        return "exited with status 0, after which `on-failure` does not start it"
    return "exited until its `restart` policy had no attempts left"


def explain_early_start(
    service: str, needed: Sequence[str], *, how: str, follows_depends_on: bool
) -> Diagnosis:
    """Return the diagnosis for a service that has given up on those that it needs."""
    names = " and ".join(needed)
    cause = f"{service} started in the wrong order, before {names} worked, and {how}. "
    cause += "It worked after one more start."
    remedy = (
        f"let {service} keep trying to reach {names}. "
        "Or let it exit with an error, and give it `restart: unless-stopped`."
    )
    if follows_depends_on:
        remedy += "\nFor `up`, a `depends_on` with `condition: service_healthy` is enough."
    else:
        cause += " After a reboot, the engine ignores `depends_on`."
    return Diagnosis(cause, remedy)


def explain_leftovers(service: str, files: Sequence[str]) -> Diagnosis:
    """Return the diagnosis for a service that only works without the files of its last run."""
    names = " or ".join(files[:MAX_NAMED_FILES])
    leftover = f"the leftover file {names}" if files else "a leftover file in its container"
    return Diagnosis(
        f"{service} does not start with {leftover}, which a kill gives it no time to remove. "
        "It worked in a new container, without that.",
        "if that file holds no data, remove it before each start, as in "
        "`sh -c 'rm -f FILE; exec PROGRAM'`. Or move it to a new folder, and make that a `tmpfs`.",
    )
