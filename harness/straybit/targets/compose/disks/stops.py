"""The ways to stop nodes so that their volumes can be copied or changed."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial

from tenacity import retry, retry_if_exception_type, stop_after_attempt

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import PAUSE_ATTEMPTS
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.containers.compose_containers import ComposeContainers
from straybit.targets.compose.containers.group import STARTED

MAX_STOPS_AT_ONCE = 8


def stop_gracefully(containers: ComposeContainers, names: Collection[str]) -> None:
    """Stop several containers at the same time, each with the grace period of `docker stop`."""

    def stop(name: str) -> None:
        containers.terminate(name, grace_s=containers.grace_of(name))

    LIVE.together([partial(stop, name) for name in names], at_once=MAX_STOPS_AT_ONCE)
    containers.stop_together(names)


def halt(containers: ComposeContainers, names: Collection[str]) -> None:
    """Kill containers at one instant, and stop any that a restart policy starts again."""
    with DeferredSignals():
        containers.kill(*names)
        _keep_down(containers, names)


def kill_each(containers: ComposeContainers, names: Collection[str]) -> None:
    """Kill containers one by one, and stop any that a restart policy starts again.

    Unlike `halt`, this also works for a container that cannot be paused.
    """
    for name in names:
        containers.kill(name)
    _keep_down(containers, names)


def _keep_down(containers: ComposeContainers, names: Collection[str]) -> None:
    """Stop any of these containers that a restart policy has started again."""
    if restarting := [name for name in names if containers.status(name) in STARTED]:
        ask_docker(["stop", "-t", "0", *map(containers.id_of, restarting)])
        containers.stop_together(names)


@contextmanager
def paused(containers: ComposeContainers, names: Iterable[str]) -> Iterator[None]:
    """Pause those of the given containers that are running, during a `with` block."""
    with DeferredSignals(), ExitStack() as stack:
        for name in filter(containers.running, names):
            _pause(containers, name)
            stack.callback(containers.unpause, name)
        yield


@retry(
    retry=retry_if_exception_type(EngineError),
    stop=stop_after_attempt(PAUSE_ATTEMPTS),
    reraise=True,
)
def _pause(containers: ComposeContainers, name: str) -> None:
    containers.pause(name)
