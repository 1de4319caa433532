"""Reserve an application for one run of straybit, and start it if it is not running."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path
from tempfile import gettempdir
from typing import IO
from zlib import crc32

import msgspec

from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Action, Guardian, Teardown
from straybit.backends.containers.new_volumes import NewVolumes
from straybit.backends.containers.owner import RUN
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.errors import StartError

STOP_TIMEOUT = ("--timeout", "3")
"""The compose option that limits how many seconds a service may take to stop."""

LOCK_TIMEOUT_S = 15.0
"""How long to wait for another run, which may be cleaning up after it was killed."""

_STOP_UNDO = "application"


@dataclass(frozen=True, kw_only=True)
class CreatedVolumes:
    """The volumes that straybit has created by starting an application, and removes at the end."""

    are_temporary: bool = False
    """Whether all of the application's containers and data are new, and none of them stays."""
    removal: NewVolumes | None = None
    """The new volumes that the guardian removes at the end, or None for a copy."""


def lock(application: ContainerGroup, say: Callable[[str], None]) -> Guardian:
    """Lock an application against other runs of straybit, and return the process that cleans up.

    That process holds the lock until it has undone this run's changes.
    """
    engine_digest = crc32(application.engine.host.encode())
    name = f"straybit-{os.getuid()}-{application.project}-{engine_digest:08x}.lock"
    with Path(gettempdir(), name).open("a") as file:
        if not _try_lock(file):
            say("Waiting for another run of straybit.")
            if not LIVE.wait_until(lambda: _try_lock(file), LOCK_TIMEOUT_S):
                raise EngineError(
                    f"{application.project} is in use by another run of straybit. "
                    "Wait for that run to finish."
                )
        if application.engine.containers(f"{RUN}={application.run_label}"):
            raise EngineError(
                f"{application.project} has the proxies of another run. "
                "If that run has finished, run `straybit sweep`."
            )
        return Guardian([file.fileno()])


def _try_lock(file: IO[str]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def start(
    application: Application, guardian: Guardian, adjust: Callable[[], None]
) -> CreatedVolumes:
    """Start a compose application, and have its new containers and volumes removed after the run.

    If it had no containers, `adjust` is called between their creation and their start. It may
    override compose settings through the application's `adjustments`.
    """
    engine = application.engine
    earlier = frozenset(list_volumes(engine))
    declared = application.model.get("volumes", {}).values()
    own_names = frozenset(volume["name"] for volume in declared if not volume.get("external"))
    volumes = NewVolumes(application.label, own_names, earlier)
    old_services = set(map(application.service_in, application.summaries()))
    new_services = frozenset(application.model["services"]) - old_services

    def plan_cleanup() -> None:
        """Add the application's present anonymous volumes to those that the cleanup removes.

        A container that is replaced may leave one behind.
        """
        nonlocal volumes
        volumes = msgspec.structs.replace(volumes, names=volumes.find(engine))
        only = new_services if old_services else None
        guardian.set_undo(_STOP_UNDO, _cleanup_of(application, volumes, only=only))

    plan_cleanup()
    if not old_services:  # compose would replace them, and their own layers may hold data
        guardian.do(application.compose("create"))
        plan_cleanup()
        adjust()
    _bring_up(application, guardian)
    plan_cleanup()
    application.adopt_running_files()

    had_volumes = any(volume.get("name") in earlier for volume in declared)
    return CreatedVolumes(are_temporary=not (old_services or had_volumes), removal=volumes)


def _bring_up(application: Application, guardian: Guardian) -> None:
    try:
        guardian.do(application.compose("up", "--detach"))
    except EngineError as error:
        if not (failures := application.explain_failures()):
            raise
        lines = [f"docker compose up failed: {error.reason}", *failures]
        raise StartError("\n".join(lines), error.reason) from None


def _cleanup_of(
    application: Application, volumes: NewVolumes, *, only: Collection[str] | None
) -> list[Action]:
    """Return the cleanup actions that stop an application, and remove its new volumes.

    They remove all its containers, or just those of the services in `only`.
    """
    if only is None:
        return [Teardown(application.compose("down", *STOP_TIMEOUT), volumes)]
    stop = application.compose("stop", *STOP_TIMEOUT)
    if not only:  # without names, `rm` would take all
        return [Teardown(stop, volumes)]
    return [stop, Teardown(application.compose("rm", "--force", *sorted(only)), volumes)]


def skip_shutdown(application: Application, guardian: Guardian, created: CreatedVolumes) -> None:
    """Make the cleanup after a run kill the containers at once, if it deletes their data anyway."""
    if created.removal is not None:
        down = application.compose("down", "--timeout", "0")
        guardian.set_undo(_STOP_UNDO, [Teardown(down, created.removal)])
