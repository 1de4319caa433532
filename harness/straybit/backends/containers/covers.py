"""The record of the volumes that private disks cover, and the cleanup after a killed run.

The guardian and `straybit sweep` both remove the run of the disks, which leads here.
The record is a label of a volume, so it outlasts all processes and containers.
"""

from __future__ import annotations

from pathlib import PurePosixPath

import msgspec

from straybit.backends.containers.engine import Engine, ask_docker
from straybit_faults.disk.private.protocol import UNCOVER
from straybit_faults.disk.protocol import VOLUMES

COVERS = "straybit.covers"
"""The label with `Covers`, as JSON."""

CONFINEMENT = (
    "--network=none",
    "--read-only",
    "--log-driver=none",
    "--security-opt=no-new-privileges",
    "--user=0:0",
    "--cap-drop=ALL",
    # These four of Docker's defaults let it copy other users' files with their owners and modes.
    "--cap-add=DAC_OVERRIDE",
    "--cap-add=FOWNER",
    "--cap-add=CHOWN",
    "--cap-add=FSETID",
)
"""The options of every container that works on volumes."""
PRIVILEGES = (
    "--cap-add=SYS_ADMIN",
    "--security-opt=apparmor=unconfined",  # Docker's profile forbids every mount
    "--cap-add=MKNOD",
    "--device-cgroup-rule=b 7:* rwm",  # loop devices
    "--device-cgroup-rule=c 10:237 rwm",  # and their control
)
"""What private disks need besides."""


class Covers(msgspec.Struct, frozen=True):
    """The `volumes` that are on private disks, and the `image` of the agent that made those."""

    image: str
    volumes: tuple[str, ...]
    by_links: bool = False

    def agent_arguments(self, engine: Engine) -> list[str]:
        """Return the last arguments of `docker run`; none if all volumes are gone."""
        listing = engine.ask(lambda api: api.volumes(), "volumes cannot be listed")
        options = "" if self.by_links else ",readonly,bind-propagation=rshared"
        mounts = []
        for volume in listing["Volumes"] or ():
            if volume["Name"] in self.volumes:
                source = PurePosixPath(volume["Mountpoint"]).parent
                target = f"{VOLUMES}/{volume['Name']}"
                mounts.append(f"--mount=type=bind,src={source},dst={target}{options}")
        program = ["-P", "-m", "straybit_faults.disk.private.agent"]
        words = [*CONFINEMENT, *PRIVILEGES, *mounts, "--entrypoint=python3", self.image, *program]
        return words if mounts else []


_DECODER = msgspec.json.Decoder(Covers)


def uncover(engine: Engine, label: str) -> None:
    """Kill the containers on private disks, and free their volumes. Raises EngineError."""
    covers = _DECODER.decode(label)
    filters = [f"--filter=volume={volume}" for volume in covers.volumes]
    if users := ask_docker(["ps", "--quiet", *filters]).split():
        ask_docker(["stop", "-t", "0", *users])
    if arguments := covers.agent_arguments(engine):
        ask_docker(["run", "--rm", *arguments, UNCOVER], what="the private disks cannot be removed")
