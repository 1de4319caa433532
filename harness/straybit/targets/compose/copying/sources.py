"""The container that reads the original's volumes and folders, and fills their snapshot."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from straybit.backends import clean_up_on_error
from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.engine import Engine, EngineError
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.copying.engine_paths import is_name_of, would_be_created
from straybit.targets.compose.copying.mounts import Source
from straybit.targets.compose.disks.agent import AgentProcess, read_only_folder
from straybit_faults.disk import copy_protocol as protocol
from straybit_faults.disk.protocol import VOLUMES

_MISSING = "source path does not exist: "


def start_copy_agent(image: str, mounts: Iterable[str], labels: Mapping[str, str]) -> AgentProcess:
    """Start straybit's helper container that copies files. `mounts` are options of `docker run`."""
    # With SELinux, a folder may be open to only one container.
    options = [*CONFINEMENT, "--security-opt=label=disable", *mounts]
    program = ["--entrypoint=python3", image, "-P", "-m", "straybit_faults.disk.copy_agent"]
    return AgentProcess([*options, *program], labels)


def read_only(source: Source, name: str) -> str:
    """Return the `docker run` option that mounts a volume or host path read-only, for copying.

    It appears as `name` in the folder `VOLUMES`.
    """
    if source.is_volume:
        return f"--mount=src={source.name},dst={VOLUMES}/{name},volume-nocopy,readonly"
    return read_only_folder(source.name, name)


def existing_sources(engine: Engine, sources: Collection[Source]) -> list[Source]:
    """Filter out the volumes and host paths that do not exist, and that a mount would create."""
    volumes = list_volumes(engine)
    info = engine.info()

    def is_missing(source: Source) -> bool:
        if source.is_volume:
            return source.name not in volumes
        return would_be_created(source.name, info)

    return [source for source in sources if not is_missing(source)]


def open_sources(
    sources: Collection[Source], *, seed: str, image: str, labels: Mapping[str, str]
) -> tuple[AgentProcess, dict[Source, str]]:
    """Start a helper container that mounts the original's volumes and folders, to copy them.

    Return the helper, and the folder name under which it mounts each of them. Volumes and folders
    that do not exist are left out. Raises EngineError.
    """
    names = {source: str(number) for number, source in enumerate(sources)}
    while True:
        mounts = [read_only(source, name) for source, name in names.items()]
        mounts.append(f"--mount=src={seed},dst={protocol.SEED},volume-nocopy")
        agent = start_copy_agent(image, mounts, labels)
        try:
            with clean_up_on_error(agent.close):
                agent.do(protocol.MeasureRoom())
        except EngineError as error:
            del names[_missing_in(error, names)]
        else:
            return agent, names


def _missing_in(error: EngineError, sources: Collection[Source]) -> Source:
    """Return the host path that a Docker error says is missing; raise any other error again.

    Only the engine knows which paths its host has.
    """
    path = str(error).partition(_MISSING)[2]
    spellings = (path, path.removesuffix("."))
    folders = [source for source in sources if not source.is_volume]
    named = [one for one in folders if any(is_name_of(name, one.name) for name in spellings)]
    if not named:
        raise error
    return max(named, key=lambda source: len(source.name))
