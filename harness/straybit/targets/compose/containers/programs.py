"""Find known stores in containers, and wait until their images have set them up."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine
from straybit.chaos.steady import await_no_problems
from straybit.stores.catalog import known_stores
from straybit.stores.facts import KnownStore
from straybit.stores.roles import has_process, store_in, without_emulator
from straybit.targets.compose.containers.group import READY_S, ContainerGroup

JOB_S = 30.0
"""How long another container of a store may take to form the cluster, or to copy its data."""
SILENT_WAIT_S = 5.0
POLL_S = 0.5

_ENTRY_POINT = r"^\S*sh \S*entrypoint\.sh"


def command_lines(engine: Engine, container: ContainerDetails) -> list[str]:
    """Return the command line of each process in a container.

    If the processes cannot be listed, return the command with which the container was created.
    """
    try:
        table = engine.ask(lambda api: api.top(container.id), "its processes cannot be listed")
    except BackendError:  # it has just exited, or the engine's host has no `ps`
        return [" ".join(container.config.command), " ".join(container.config.cmd)]
    return [without_emulator(row[-1]) for row in table["Processes"] or ()]


def guess_store(container: ContainerDetails, lines: Sequence[str] = ()) -> KnownStore | None:
    """Return the known store that a container probably runs, by its image and its command.

    `lines` are the command lines of its processes, if it has any.
    """
    config = container.config
    repository = config.image.partition("@")[0].rpartition("/")[2].partition(":")[0]
    words = " ".join(config.command).split()
    words += [word for line in lines for word in line.split()[:2]]  # a script follows its program
    for name in (repository, *(word.rpartition("/")[2] for word in words)):
        for store in known_stores():
            if store.mention and re.fullmatch(store.mention, name):
                return store
    return None


def await_first_start(application: ContainerGroup, say: Callable[[str], None]) -> None:
    """Wait until each known store has finished the set-up that its image runs at its first start.

    An image may run a temporary server for that, which passes a `healthcheck` but has other logins.
    Also, attaching straybit's proxy closes connections, which may break a job that forms a cluster.
    A store that never finishes is reported later.
    """
    probe = _FirstStart(application).find_unready
    if unready := await_no_problems(probe, LIVE, SILENT_WAIT_S, every_s=POLL_S):
        say(f"Waiting for the set-up in {', '.join(unready)}.")
        await_no_problems(probe, LIVE, READY_S, every_s=POLL_S)


def describe_restarted_stores(application: ContainerGroup) -> Iterator[str]:
    """Yield a warning for each store whose container crashed and restarted during its first start.

    After such a crash, the image finds files in its data folder, and skips the rest of its set-up.
    """
    for name, summary in application.by_name().items():
        details = application.inspect(summary.id)
        if details and details.restart_count and guess_store(details):
            yield (
                f"{name} exited during its start, and its restart policy started it again. "
                "Its set-up may be incomplete: start it with compose, and read its log."
            )


class _FirstStart:
    """Finds the stores whose container is still running its image's first-start set-up scripts.

    All times are on the Docker engine's clock.
    """

    def __init__(self, application: ContainerGroup) -> None:
        self._application = application
        self._engine = application.engine
        self._last_set_up = 0.0

    def find_unready(self) -> Iterator[str]:
        containers = dict(self._running())
        lines = {name: command_lines(self._engine, details) for name, details in containers.items()}
        servers = {name: store for name in containers if (store := store_in(lines[name]))}
        images = {containers[name].image for name in servers}
        now = self._now()
        for name, details in containers.items():
            started = details.state.started_unix
            store = servers.get(name) or guess_store(details, lines[name])
            if store and _is_setting_up(store, lines[name]) and now < started + READY_S:
                self._last_set_up = now
                yield name
            elif name not in servers and now < max(started, self._last_set_up) + JOB_S:
                is_first_of_store = store is not None and store not in servers.values()
                if is_first_of_store or details.image in images:
                    yield name

    def _running(self) -> Iterator[tuple[str, ContainerDetails]]:
        for name, summary in self._application.by_name().items():
            if summary.state == "running" and (details := self._application.inspect(summary.id)):
                yield name, details

    def _now(self) -> float:
        info = self._engine.ask(lambda api: api.info(), "the engine's time cannot be read")
        return datetime.fromisoformat(info["SystemTime"]).timestamp()


def _is_setting_up(store: KnownStore, lines: Sequence[str]) -> bool:
    if not store.first_start:
        return False
    is_between_steps = has_process(_ENTRY_POINT, lines) and not store_in(lines)
    return is_between_steps or has_process(store.first_start, lines)
