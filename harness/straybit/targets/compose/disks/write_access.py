"""Find the user's own files to which a running container could write.

What it writes there would outlast a rollback of its volumes, as a segment in a WAL archive does.
That a folder has not changed so far proves nothing. But many mounts with settings only lack `:ro`,
and belong to another user than the server.
"""

from __future__ import annotations

from collections.abc import Sequence

from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.engine import ask_docker
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.agent import AGENT, read_only_folder
from straybit.targets.compose.disks.saved_volumes import agent_labels
from straybit.targets.compose.disks.volumes import ForeignMount
from straybit_faults.disk.protocol import VOLUMES


def select_writable(
    services: ComposeServices, name: str, mounts: Sequence[ForeignMount], *, image: str
) -> list[ForeignMount]:
    """Return those of a container's mounts to which it may write. Raises EngineError."""
    if not mounts or not services.running(name):
        return list(mounts)
    labels = {AGENT: "", **agent_labels(services.application)}
    options = [f"--label={key}={value}" for key, value in labels.items()]
    options += ["--cap-add=SETUID", "--cap-add=SETGID", f"--pid=container:{services.id_of(name)}"]
    for number, one in enumerate(mounts):
        if volume := one.mount.name:
            options.append(f"--mount=src={volume},dst={VOLUMES}/{number},volume-nocopy,readonly")
        else:
            options.append(read_only_folder(one.mount.source, str(number)))
    since = services.details[name].state.started_unix
    program = ["--entrypoint=python3", image, "-P", "-m", "straybit_faults.disk.access", str(since)]
    output = ask_docker(
        ["run", "--rm", *CONFINEMENT, *options, *program],
        what=f"the mounts of {name} cannot be inspected",
    )
    return [mounts[number] for number in sorted(map(int, output.split()))]
