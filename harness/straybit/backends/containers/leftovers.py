"""Find and remove the containers, networks and volumes of runs, by their label."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

import msgspec
from tenacity import retry, retry_if_result, stop_after_attempt, wait_fixed

from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.owner import OWNER, RUN, is_alive

IN_USE = "has active endpoints"
"""What the engine says of a network that is in use.

Engine 20.10 can miscount the users until it is restarted.
"""


class Leftover(msgspec.Struct, frozen=True):
    """The names of the containers, networks and volumes of one run.

    `alive` says whether the process that owns them is running;
    None if that cannot be known from here.
    """

    run: str
    owner: str
    alive: bool | None
    containers: tuple[str, ...] = ()
    networks: tuple[str, ...] = ()
    volumes: tuple[str, ...] = ()


def find_leftovers(engine: Engine) -> tuple[Leftover, ...]:
    """Return every run that has anything in the engine, sorted by name. Raises EngineError."""
    filters = {"label": RUN}
    listed = {
        "containers": engine.containers(RUN),
        "networks": engine.ask(
            lambda api: api.networks(filters=filters), "networks cannot be listed"
        ),
        "volumes": engine.ask(lambda api: api.volumes(filters=filters), "volumes cannot be listed")[
            "Volumes"
        ]
        or [],
    }
    runs = {thing["Labels"][RUN] for things in listed.values() for thing in things}
    return tuple(_leftover(run, listed) for run in sorted(runs))


def _leftover(run: str, listed: dict[str, list[dict[str, Any]]]) -> Leftover:
    kinds = {
        kind: [thing for thing in things if thing["Labels"][RUN] == run]
        for kind, things in listed.items()
    }
    owner = next(thing["Labels"].get(OWNER, "") for things in kinds.values() for thing in things)
    names = {kind: tuple(sorted(map(_name, things))) for kind, things in kinds.items()}
    return Leftover(run, owner, is_alive(owner), **names)


def _name(thing: dict[str, Any]) -> str:
    return str(thing.get("Name") or thing["Names"][0].lstrip("/"))


def remove(engine: Engine, left: Leftover) -> tuple[str, ...]:
    """Remove everything of one run, and return a line for each thing that cannot be removed.

    Containers are removed one at a time:
    engine 20.10 may deadlock if many leave a network at once (moby 46661).
    """
    api = engine.api
    kinds: list[tuple[str, tuple[str, ...], Callable[[str], None]]] = [
        ("container", left.containers, partial(api.remove_container, force=True, v=True)),
        ("network", left.networks, api.remove_network),
        ("volume", left.volumes, partial(api.remove_volume, force=True)),
    ]
    errors = (
        _remove_one(engine, kind, name, call) for kind, names, call in kinds for name in names
    )
    return tuple(filter(None, errors))


@retry(
    retry=retry_if_result(lambda error: IN_USE in error),
    stop=stop_after_attempt(5),
    wait=wait_fixed(0.5),
    retry_error_callback=lambda state: state.outcome and state.outcome.result(),
)
def _remove_one(engine: Engine, kind: str, name: str, call: Callable[[str], None]) -> str:
    """Remove one thing, and return the error, if any.

    A network may be in use for a moment after its last container.
    """
    try:
        engine.ask(lambda _: call(name), f"{kind} {name} cannot be removed")
    except EngineError as error:
        return "" if error.said == "not found" else str(error)  # somebody else was faster
    return ""
