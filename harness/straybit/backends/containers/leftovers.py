"""Find and remove the containers, networks and volumes of runs, by their label."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import NamedTuple

import msgspec
from tenacity import retry, retry_if_result, stop_after_attempt, wait_exponential

from straybit.backends.containers.covers import COVERS, uncover
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.owner import OWNER, RUN, is_alive
from straybit.backends.threads import Workers

IN_USE = "has active endpoints"
"""Part of the engine's error message for a network that is in use.

Engine 20.10 can report this for an unused network until the engine is restarted.
"""

BEING_REMOVED = "already in progress"
"""Part of the engine's error message for a container that it is removing by itself."""

_PASSING = (IN_USE, BEING_REMOVED, "volume is in use")
"""The errors that may pass. A seed is in use until another guardian has removed its copy."""

REMOVAL_TIMEOUT_S = 120
"""Time limit for one removal.

On a busy machine, the first after a cluster's stop took over 20 s.
"""

MAX_CONCURRENT_REMOVALS = 8

MAX_ATTEMPTS = 10
"""Number of attempts to remove one resource. They take about six seconds."""


class Leftover(msgspec.Struct, frozen=True):
    """The names of the containers, networks and volumes of one run.

    `alive` says whether the process that owns them is running;
    it is None if that cannot be determined.
    `containers` has the newest first. The engine only removes an anonymous volume together with
    the container that it was made for, and only if no later one still mounts it.
    `guests` are the containers that use the network namespace of another one.
    """

    run: str
    owner: str
    alive: bool | None
    containers: tuple[str, ...] = ()
    networks: tuple[str, ...] = ()
    volumes: tuple[str, ...] = ()
    guests: tuple[str, ...] = ()


class _Resource(NamedTuple):
    name: str
    labels: dict[str, str]


def find_leftovers(engine: Engine) -> tuple[Leftover, ...]:
    """Return every run that has resources in the engine, sorted by name. Raises EngineError."""
    filters = {"label": RUN}
    containers = []
    guests = []
    for summary in engine.containers(RUN):  # the engine lists the newest first
        containers.append(_Resource(summary.name, summary.labels))
        if summary.host_config.network_mode.startswith("container:"):
            guests.append(containers[-1])
    reply = engine.ask(lambda api: api.networks(filters=filters), "networks cannot be listed")
    networks = [_Resource(network["Name"], network["Labels"]) for network in reply]
    reply = engine.ask(lambda api: api.volumes(filters=filters), "volumes cannot be listed")
    volumes = [_Resource(volume["Name"], volume["Labels"]) for volume in reply["Volumes"] or ()]

    owners: dict[str, str] = {}  # by run
    for resource in (*containers, *networks, *volumes):
        labels = resource.labels
        owners.setdefault(labels[RUN], labels.get(OWNER, ""))
    return tuple(
        Leftover(
            run,
            owner,
            is_alive(owner),
            containers=tuple(one.name for one in containers if one.labels[RUN] == run),
            networks=_names_in_run(networks, run),
            volumes=_names_in_run(volumes, run),
            guests=_names_in_run(guests, run),
        )
        for run, owner in sorted(owners.items())
    )


def _names_in_run(resources: list[_Resource], run: str) -> tuple[str, ...]:
    names = [resource.name for resource in resources if resource.labels[RUN] == run]
    return tuple(sorted(names))


def remove(engine: Engine, leftover: Leftover) -> tuple[str, ...]:
    """Remove all resources of one run, and return an error for each resource that remains.

    Containers with a network of their own are removed one at a time:
    engine 20.10 may deadlock if many leave a network at once (moby 46661).
    `engine` keeps the longer time limit of a removal.
    """
    api = engine.api
    api.timeout = REMOVAL_TIMEOUT_S
    remove_container = partial(api.remove_container, force=True, v=True)
    remove_guest = partial(_remove_one, engine, "container", call=remove_container)
    with closing(Workers(MAX_CONCURRENT_REMOVALS, "straybit-removal")) as workers:
        errors = list(filter(None, workers.each(remove_guest, leftover.guests)))

    others = tuple(name for name in leftover.containers if name not in leftover.guests)
    kinds: list[tuple[str, tuple[str, ...], Callable[[str], None]]] = [
        ("container", others, remove_container),
        ("network", leftover.networks, api.remove_network),
        ("volume", leftover.volumes, partial(_remove_volume, engine)),
    ]
    for kind, names, remove_by_name in kinds:
        for name in names:
            if error := _remove_one(engine, kind, name, remove_by_name):
                errors.append(error)
    return tuple(errors)


def _remove_volume(engine: Engine, name: str) -> None:
    """The record of private disks stays until they no longer cover any volume."""
    if covers := (engine.api.inspect_volume(name)["Labels"] or {}).get(COVERS):
        uncover(engine, covers)
    engine.api.remove_volume(name, force=True)


@retry(
    retry=retry_if_result(lambda error: any(part in error for part in _PASSING)),
    stop=stop_after_attempt(MAX_ATTEMPTS),
    wait=wait_exponential(multiplier=0.05, max=1),
    retry_error_callback=lambda state: state.outcome and state.outcome.result(),
)
def _remove_one(engine: Engine, kind: str, name: str, call: Callable[[str], None]) -> str:
    """Remove one resource, and return the error, if any.

    This is retried, because a network stays in use for a moment after its last container is gone.
    """
    try:
        engine.ask(lambda _: call(name), f"{kind} {name} cannot be removed")
    except EngineError as error:
        if error.reason != "not found":  # otherwise, another process has removed it already
            return str(error)
    return ""
