"""Get an application's containers running again after its connections were closed."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import msgspec

from straybit.backends.containers.bindings import outer_ports
from straybit.backends.containers.containers import GRACE_S
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.namespaces import namespace_owners

POLL_INTERVAL_S = 0.1
MAX_STARTS = 3
"""A container that exits more often than this is left alone."""


class Revival(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """Make sure that the containers `running` run, and restart those in `restart`, in that order.

    Containers that exit within the next `watch_s` seconds are started again, too.
    If `jobs_may_finish` is true, a container that has exited with status 0 stays so.
    """

    running: tuple[str, ...]
    restart: tuple[str, ...] = ()
    jobs_may_finish: bool = False
    watch_s: float = 0.0


def revive(engine: Engine, revival: Revival) -> list[str]:
    """Perform a revival, and return its errors. Containers that were removed are ignored."""
    errors: dict[str, str] = {}
    starts = dict.fromkeys(revival.running, 0)

    @contextmanager
    def noting_errors(name: str) -> Iterator[str]:
        try:
            yield f"{name} cannot be restored"
        except EngineError as error:
            if error.reason != "not found":
                errors[name] = str(error)

    def attempt(name: str, method: str, **options: int) -> None:
        with noting_errors(name) as failure:
            engine.ask(lambda api: getattr(api, method)(name, **options), failure)

    def inspect(name: str) -> ContainerDetails | None:
        with noting_errors(name) as failure:
            return engine.inspect(name, failure)
        return None

    def resume_all() -> None:
        inspected = {name: details for name in revival.running if (details := inspect(name))}
        # A container can only join the namespaces of one that runs.
        for name in sorted(inspected, key=lambda name: bool(namespace_owners(inspected[name]))):
            state = inspected[name].state
            has_finished = revival.jobs_may_finish and state.exit_code == 0
            if state.paused:
                attempt(name, "unpause")
            elif not state.running and not has_finished and starts[name] < MAX_STARTS:
                starts[name] += 1
                attempt(name, "start")

    resume_all()
    for name in revival.restart:
        _say(f"Restarting {name}: it may not survive a closed connection.")
        attempt(name, "restart", timeout=GRACE_S)
    deadline = time.monotonic() + revival.watch_s
    while time.monotonic() < deadline:
        time.sleep(POLL_INTERVAL_S)
        resume_all()
    for name in revival.running:
        was_started = starts[name] or name in revival.restart
        if was_started and (details := inspect(name)):
            _announce_ports(name, details)
    return list(errors.values())


def _announce_ports(name: str, details: ContainerDetails) -> None:
    """Name the ports that the engine has chosen anew. No process is left to keep the old ones."""
    for binding, port in outer_ports(details).items():
        if not binding.is_fixed:
            _say(f"Port {binding} of {name} is now published at port {port} of {binding.host}.")


def _say(line: str) -> None:
    with suppress(OSError):  # the terminal may be gone
        os.write(sys.stderr.fileno(), f"{line}\n".encode())
