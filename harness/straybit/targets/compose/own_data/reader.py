"""Read the files of a running container of a copy. Its image needs no tools for that."""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace

from tenacity import Retrying, retry_if_exception_type, stop_after_delay, wait_exponential

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.files import read_file
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.chaos.history.own_data import Place
from straybit.engine.state.readers.sqlite_image import UnsettledError, read_image
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.agent import AgentProcess, agent_labels
from straybit.targets.compose.own_data.census import LAYER, Census, Storage, choose_hashed
from straybit_faults.disk import census_protocol as protocol
from straybit_faults.disk.census_protocol import FileList, FileStatus, FileTimes, FileTraits

MAX_FILES = 1_000_000
MAX_DATABASES = 20
"""The most SQLite databases of one container. Any others are compared as plain files."""
SETTLE_S = 5.0
"""How long to keep reading a database until two reads are the same."""


class FileReader:
    """Lists and hashes the files of a running container, until that container stops.

    Methods raise BackendError.
    """

    def __init__(self, agent: AgentProcess, details: ContainerDetails) -> None:
        self._agent = agent
        self._details = details

    def take_census(self, storages: Mapping[str, Storage], exempt: Sequence[str]) -> Census:
        """List the files in a container's writable layer and in the given mounts."""
        points = tuple(point for point in storages if point != LAYER)
        request = protocol.ListFiles(points, self._details.created_unix, tuple(exempt), MAX_FILES)
        listed = self._agent.ask(request, FileList)
        return Census(
            storages=storages,
            all_files=listed.files,
            databases=sorted(listed.databases)[:MAX_DATABASES],
            exempt=exempt,
            started=int(self._details.state.started_unix * 1e9),
            is_complete=listed.is_complete,
        )

    def list_image(self, census: Census) -> dict[str, FileStatus]:
        """List the files that a container has from its image, and has not written itself."""
        listed = self._agent.ask(protocol.ListFiles((), 0.0, (), MAX_FILES), FileList)
        return {path: one for path, one in listed.files.items() if path not in census.all_files}

    def add_digests(self, census: Census) -> Census:
        """Return a container's file listing with content hashes added for some of the files."""
        return replace(census, digests=self.hash(choose_hashed(census)))

    def inspect(self, paths: Collection[str]) -> dict[str, FileStatus | None]:
        """Return the size and time of each given file in a container, or None if it is missing."""
        statuses = self._agent.ask(protocol.InspectPaths(list(paths)), list[FileStatus | None])
        return dict(zip(paths, statuses, strict=True))

    def watch_writes(self, paths: Collection[str]) -> None:
        """Start watching some files in a container, to tell later how they have been written."""
        self._agent.do(protocol.WatchFiles(list(paths)))

    def examine(self, text: str) -> dict[str, FileTraits]:
        """Return how each watched file in a container was written, and whether it contains `text`.

        The files are those given to `watch_writes`.
        """
        return self._agent.ask(protocol.ExamineFiles(text), dict[str, FileTraits])

    def mark_unread(self, paths: Collection[str]) -> dict[str, FileTimes]:
        """Reset the access time of some files, to detect later reads; return their old times.

        Leave out those whose file system records no reads.
        """
        return self._agent.ask(protocol.MarkUnread(list(paths)), dict[str, FileTimes])

    def list_times(self, folders: Collection[str]) -> dict[str, FileTimes]:
        """Return the access and write times of all entries directly in a container's `folders`."""
        return self._agent.ask(protocol.ListTimes(list(folders)), dict[str, FileTimes])

    def hash(self, paths: Collection[str]) -> dict[str, str | None]:
        """Return the content hash of each given file in a container; None if it is unreadable."""
        digests = self._agent.ask(protocol.HashFiles(list(paths)), list[str | None])
        return dict(zip(paths, digests, strict=True))


@contextmanager
def reading_files(
    services: ComposeServices, name: str, details: ContainerDetails, image: str
) -> Iterator[FileReader]:
    """Yield a reader of a running container's files, which uses a helper container.

    The helper shows among the container's processes, so it only lives for one reading.
    """
    if details.state.status != "running":
        raise EngineError(f"{name} is not running")
    if services.application.model["services"][service_of(name)].get("pid"):
        raise EngineError(f"{name} shares the processes of another service")
    arguments = [*CONFINEMENT, "--cap-add=SYS_PTRACE", f"--pid=container:{details.id}"]
    arguments += ["--entrypoint=python3", image, "-P", "-m", "straybit_faults.disk.census_agent"]
    with closing(AgentProcess(arguments, agent_labels(services.application))) as agent:
        yield FileReader(agent, details)


def list_storages(
    services: ComposeServices, details: ContainerDetails, *, without: Collection[str] = ()
) -> dict[str, Storage]:
    """Return the storage behind each path that a container can write to, by mount point.

    The volumes in `without` are left out. Raises EngineError.
    """
    in_memory = Storage(Place.TMPFS, f"{details.id} {details.state.started_at}")
    storages = {LAYER: Storage(Place.LAYER, details.id)}
    storages |= {point.rstrip("/"): in_memory for point in details.host_config.tmpfs}
    for mount in details.mounts:
        point = mount.destination.rstrip("/")
        if not mount.is_writable or mount.name in without:
            continue
        if services.application.is_in_memory(mount):
            storages[point] = in_memory
        elif ANONYMOUS_NAME.fullmatch(mount.name):
            storages[point] = Storage(Place.ANONYMOUS, mount.name)
        else:
            storages[point] = Storage(Place.MOUNT, "")
    return storages


def read_sqlite(engine: Engine, details: ContainerDetails, path: str) -> bytearray:
    """Return the bytes of an SQLite database in a container, with its write-ahead log applied.

    They are empty if the file is missing. Docker copies the files, so this takes no lock, and
    changes nothing. Raises OSError.
    """
    digests = [b""]

    def read() -> bytearray:
        image = read_image(path, lambda file: read_file(engine, details, file)[1], may_be_torn=True)
        digests.append(hashlib.sha256(image).digest())
        if digests[-1] != digests[-2]:
            raise UnsettledError("it keeps changing")
        return image

    return Retrying(
        retry=retry_if_exception_type(UnsettledError),
        stop=stop_after_delay(SETTLE_S),
        wait=wait_exponential(multiplier=0.001, max=0.1),
        reraise=True,
    )(read)
