"""Find out by experiments why a service has not come back.

If it works after one more start, it had only started too early. If it only works without the files
of its last run, one of those files has blocked its start.
"""

from __future__ import annotations

from pathlib import PurePosixPath

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.guardian import DockerCall
from straybit.causes.records import Cause
from straybit.causes.starts import leftover_file, starts_too_early
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.dependents import find_failed_dependent, stores_work_since
from straybit.chaos.history.problems import sentences
from straybit.chaos.history.records import TrialHistory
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


class Inquiry:
    """Finds out by experiments why a service does not work after a reboot or a similar restart."""

    def __init__(
        self, system: ComposeSystem, copy: ApplicationCopy, *, follows_depends_on: bool
    ) -> None:
        self._system = system
        self._host = system.backend
        self._services = system.backend.services
        self._copy = copy
        self._follows_depends_on = follows_depends_on

    def run(self, history: TrialHistory) -> Cause | None:
        """Restart a caller that has not recovered from a fault, to find out why it fails.

        If a plain restart does not help, it is tried without the files of its last run. Return the
        cause, or None. Raises BackendError.
        """
        services, period = self._services, history.faults[-1]
        name = find_failed_dependent(history, Risk.NO_RECOVERY)
        if period.obstacle or history.halt or not self._host.callers.has_check(name):
            return None
        timeout_s = history.budgets["recovered"]
        log = "\n".join(lines_since(services, name, period.began))
        with waiting_for(f"experiments that show why {name} does not work"):
            early_start = self._explain_if_early(name, history)
            kill_each(services, [name])
            services.start_together([name])
            if self._works(name, timeout_s):
                return early_start
            if name in services.replacements.replaced_since(period.began):
                return None
            return self._try_without_files(name, log, timeout_s)

    def _works(self, name: str, timeout_s: float) -> bool:
        services, since = self._services, LIVE.now()
        starts = services.starts(name)
        return not await_no_problems(
            lambda: sentences(self._host.callers.find_problems(name, since)),
            LIVE,
            timeout_s,
            give_up=lambda: services.ended(name) or services.starts(name) > starts,
            every_s=SETTLE_S,
        )

    # -- the order ---------------------------------------------------------------------------------

    def _explain_if_early(self, name: str, history: TrialHistory) -> Cause | None:
        services, service = self._services, service_of(name)
        callees = {link.callee for link in self._host.callers.links if link.caller == service}
        needed = [other for other in services.names if service_of(other) in callees]
        ready_at = max([stores_work_since(history), *map(services.started_at, needed)])
        if not needed or services.started_at(name) > ready_at:
            return None
        exit = services.ended(name)
        policy = services.details[name].host_config.restart_policy.name
        return starts_too_early(
            service,
            sorted(set(map(service_of, needed))),
            exit_status=exit.status if exit else None,
            policy=policy,
            follows_depends_on=self._follows_depends_on,
        )

    # -- leftover files ----------------------------------------------------------------------------

    def _try_without_files(self, name: str, log: str, timeout_s: float) -> Cause | None:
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
        if compose.up() or not self._works(name, timeout_s):
            return None
        return leftover_file(service, sorted(suspects, key=is_named_for_process, reverse=True))

    def _remove_locks(self, name: str, log: str) -> list[str]:
        """Delete the lock files that a container's log mentions from its volumes; return them.

        Any other file there may be data.
        """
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
