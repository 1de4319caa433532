"""The volume with the snapshot that a killed run of straybit 0.6 to 0.10 has left of a project.

It lacks the label of a run, so neither the guardian nor `straybit sweep` removes it.
Functions raise EngineError and VolumeRefusedError.
"""

from __future__ import annotations

import json
from contextlib import closing
from dataclasses import dataclass

from straybit.backends.containers.engine import Engine, EngineError, ask_docker
from straybit.backends.containers.owner import OWNER, is_alive
from straybit.backends.containers.revival import Revival, revive
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.disks.agent import AgentContainer, VolumeRefusedError
from straybit.targets.compose.disks.volumes import (
    keeps_creation_times,
    refuse_other_users,
    users_of,
)
from straybit_faults.disk.protocol import CheckSnapshot, RestoreVolumes

CONTENTS = "straybit.snapshot"
"""The label with `VolumeSnapshot.contents`, as JSON."""


@dataclass(frozen=True)
class VolumeSnapshot:
    """A snapshot of a compose project's volumes, which a killed run of straybit has left behind.

    `contents` has the time of creation of each volume in it.
    """

    engine: Engine
    project: str
    contents: dict[str, str]
    owner: str

    @classmethod
    def find(cls, engine: Engine, project: str) -> VolumeSnapshot | None:
        """Return the snapshot of a compose project's volumes that an earlier run left, if any."""
        labels = list_volumes(engine).get(_volume_name(project), {}).get("Labels") or {}
        if CONTENTS not in labels:
            return None
        return cls(engine, project, json.loads(labels[CONTENTS]), labels[OWNER])

    @property
    def name(self) -> str:
        """The name of the Docker volume that holds the snapshot of a project's volumes."""
        return _volume_name(self.project)

    @property
    def advice(self) -> str:
        """Advice on the commands that restore or discard a leftover snapshot of volumes."""
        return (
            f"To put the volumes back, and lose what was written since, run "
            f"`straybit snapshot restore {self.project}`. To keep them as they are, run "
            f"`straybit snapshot discard {self.project}`."
        )

    def writers(self) -> list[str]:
        """Return the started containers that can write to the volumes that a snapshot restores."""
        names = []
        for user in users_of(self.engine, self.contents):
            writable = {mount.name for mount in user.mounts if mount.is_writable}
            if user.state in STARTED and not writable.isdisjoint(self.contents):
                names.append(user.name)
        return sorted(names)

    def discard(self) -> None:
        """Delete the snapshot of a project's volumes.

        No helper container may be using it any more.
        """
        ask_docker(["volume", "rm", self.name])

    def require_abandoned(self) -> None:
        """Raise VolumeRefusedError if the run that took a snapshot of volumes may still need it."""
        is_mounted = ask_docker(["ps", "--quiet", f"--filter=volume={self.name}"]).strip()
        if is_mounted or is_alive(self.owner):
            raise VolumeRefusedError(
                f"a run of straybit is still using the snapshot of {self.project}. Wait for it"
            )

    def require_same_volumes(self) -> None:
        """Raise VolumeRefusedError if a volume was removed or recreated after its snapshot."""
        has_stable_times = keeps_creation_times(self.engine)
        existing = list_volumes(self.engine)
        for volume, created_at in self.contents.items():
            has_other_time = existing.get(volume, {}).get("CreatedAt") != created_at
            if volume not in existing or (has_stable_times and has_other_time):
                raise VolumeRefusedError(
                    f"the volume {volume} was removed after the snapshot, and straybit never "
                    "restores only a part of a cluster. Discard the snapshot"
                )

    def restore_abandoned(self, image: str) -> None:
        """Restore a project's volumes from a leftover snapshot, with their containers stopped.

        The containers are started again afterwards.
        """
        self.require_same_volumes()
        refuse_other_users(self.engine, self.project, self.contents)
        with DeferredSignals():
            with closing(AgentContainer(image, self.contents, snapshot=self.name)) as agent:
                agent.do(CheckSnapshot())
                if writers := self.writers():
                    ask_docker(["stop", "-t", "0", *writers])
                if running := self.writers():
                    raise VolumeRefusedError(f"{running[0]} is still running")
                agent.do(RestoreVolumes())
            self.discard()
            if errors := revive(self.engine, Revival(running=tuple(writers))):
                raise EngineError("; ".join(errors))


def refuse_left_snapshot(engine: Engine, project: str) -> None:
    """Raise EngineError if an earlier run has left a snapshot of a project's volumes behind."""
    if snapshot := VolumeSnapshot.find(engine, project):
        raise EngineError(
            f"An earlier run may have left damage in the volumes of {project}, "
            f"and its snapshot still exists. {snapshot.advice}"
        )


def _volume_name(project: str) -> str:
    return f"straybit-{project}-snapshot"
