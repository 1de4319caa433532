"""Update the same data again without killing the migration, to see if the kill is to blame."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing, suppress

from straybit.backends.clock import LIVE
from straybit.backends.containers.covers import CONFINEMENT
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.compose_commands import ComposeCommands
from straybit.targets.compose.containers.group import READY_S
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit.targets.compose.disks.stops import paused
from straybit.targets.compose.maintenance.whole.interruption.migrators import Migrators
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for
from straybit_faults.disk import update_protocol as protocol
from straybit_faults.disk.protocol import SNAPSHOT, VOLUMES

MAX_SAVED_BYTES = 10**9
"""The most data in volumes that is saved for a control run.

Every test saves the volumes, and pauses the stores meanwhile. Only a failed one needs that.
"""
POLL_S = 0.3

_PRIORITY = ("--cap-add=SYS_NICE", "--cpu-shares=262144")
"""The options that give the helper priority: it must be quicker than SQLite's next commit."""


def start_update_agent(system: ComposeSystem, copy: ApplicationCopy) -> AgentProcess:
    """Start the helper container that saves volumes and watches SQLite during a migration.

    It mounts all volumes that the copy can write to, and ends with the test.
    """
    disks = system.disks
    mounts = (mount for summary in copy.summaries() for mount in summary.mounts)
    volumes = sorted({mount.name for mount in mounts if mount.name and mount.is_writable})
    arguments = [*CONFINEMENT, *_PRIORITY, f"--mount=dst={SNAPSHOT},volume-nocopy"]
    arguments += [f"--mount=src={name},dst={VOLUMES}/{name},volume-nocopy" for name in volumes]
    arguments += ["--entrypoint=python3", disks.image, "-Pm", "straybit_faults.disk.update_agent"]
    return disks.agents.enter_context(closing(AgentProcess(arguments, disks.labels)))


class Control:
    """Updates an application again without killing its migration, to see if the kill is to blame.

    The constructor saves the volumes, so call it before the first `docker compose up`. Methods
    raise BackendError.
    """

    def __init__(
        self,
        system: ComposeSystem,
        copy: ApplicationCopy,
        *,
        agent: AgentProcess,
        migrators: Migrators,
    ) -> None:
        self._containers = containers = system.backend.services
        self._agent = agent
        self._migrators = migrators
        self._copy = copy
        self._compose = ComposeCommands(
            containers, copy, guardian=system.disks.guardian, with_jobs=True
        )
        self._is_saved = False
        with suppress(VolumeRefusedError), waiting_for("the volumes to be saved"):
            agent.do(protocol.CheckRoom(MAX_SAVED_BYTES))
            self._save()
            self._is_saved = True

    def _save(self) -> None:
        """Take a snapshot of the copy's volumes, while their containers are paused.

        Then wait until those are healthy again. After a pause, a container is unhealthy until its
        next health check, which would fail `docker compose up`.
        """
        containers = self._containers
        holders = [name for name in containers.names if containers.details[name].volumes]
        running = list(filter(containers.running, holders))
        healthy = [name for name in running if not containers.trouble(name)]
        with paused(containers, running):
            self._agent.do(protocol.SaveVolumes(), size=MAX_SAVED_BYTES)
        LIVE.wait_until(lambda: not any(map(containers.trouble, healthy)), READY_S, every_s=POLL_S)

    def works(self, up: Callable[[], str]) -> bool | None:
        """Return whether an application's update works if its migration is not killed.

        Return None if the volumes from before the update were not saved.
        `up` starts the application, and returns compose's error. The copy is useless afterwards.
        """
        if not self._is_saved:
            return None
        containers, migrators = self._containers, self._migrators
        with waiting_for("the same update without a kill"):
            migrators.kill(self._copy.model_with_profiles()["services"])
            self._agent.do(protocol.LoadVolumes(), size=MAX_SAVED_BYTES)
            self._compose.relabel(migrators.services)
            self._compose.create()
            migrators.note_up()
            if up():
                return False
            LIVE.wait_until(migrators.have_settled, containers.start_timeout_s, every_s=POLL_S)
            return all(map(migrators.works, migrators.names))
