"""Restart containers, so that they are healthy and behind their proxies afterwards."""

from __future__ import annotations

from collections.abc import Callable, Collection

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.targets.compose.containers.compose_containers import ComposeContainers
from straybit.targets.compose.containers.group import READY_S
from straybit.targets.compose.containers.proxies import ApplicationProxies
from straybit.waiting import waiting_for

CALM_S = 10.2
"""How long a container must run before Docker forgets its earlier exits.

Docker doubles its delay, from 0.1 s, whenever a container exits within 10 s of its start.
"""
MAX_QUICK_RESTARTS = 2
"""The number of restarts after which Docker's delay is still below half a second."""


class Restarts:
    """Restarts containers, together with those that share their namespaces.

    `say` announces restarts that the user has not asked for. Methods raise BackendError.
    """

    def __init__(
        self, containers: ComposeContainers, proxies: ApplicationProxies, say: Callable[[str], None]
    ) -> None:
        self._containers = containers
        self._proxies = proxies
        self._say = say

    def restart(self, names: Collection[str]) -> None:
        """Restart containers, and wait until they are healthy and behind straybit's proxies again.

        Raises FlipIdError first if stopping any of them would destroy something, such as a tmpfs.
        """
        self.stop_and_start(names)
        self.close_gaps()

    def restart_services(self, services: Collection[str], reason: str) -> None:
        """Restart each given service if straybit is allowed to, and tell the user first."""
        self._restart_permitted(services, reason)
        self.close_gaps()

    def close_gaps(self) -> bool:
        """Close all connections that bypass straybit's proxies; return whether there were any."""
        if not self._proxies.close_gaps():
            return False
        reason = "the kernel cannot close its connections"
        self._restart_permitted(self._proxies.bypassing_callers(), reason)
        return True

    def await_calm(self) -> None:
        """Wait until Docker has reset its restart backoff for containers that exited often."""
        containers = self._containers
        for name in containers.names:
            has_policy = containers.details[name].host_config.restart_policy.is_set
            details = containers.inspect(name) if has_policy and containers.running(name) else None
            if details and details.restart_count > MAX_QUICK_RESTARTS:
                calm_at = containers.clock.from_unix(details.state.started_unix) + CALM_S
                with waiting_for(f"the engine to forget the exits of {name}", CALM_S):
                    LIVE.pause(max(0.0, calm_at - LIVE.now()))

    def restartable(self, services: Collection[str]) -> list[str]:
        """Return the containers of each given service that straybit is allowed to restart.

        A service comes after those that it calls.
        """
        containers = self._containers
        callers = [service for service in self._proxies.callers() if service in services]
        others = sorted(set(services).difference(callers))
        permitted = filter(containers.may_restart, [*others, *callers])
        names = [name for service in permitted for name in containers.replicas_of(service)]
        return containers.with_guests(names)

    def _restart_permitted(self, services: Collection[str], reason: str) -> None:
        restarted: list[str] = []
        for name in self.restartable(services):
            if name not in restarted:
                group = self._containers.with_guests([name])
                self._say(f"Restarting {', '.join(group)}: {reason}.")
                self.stop_and_start(group)
                restarted += group

    def stop_and_start(self, names: Collection[str], *, within_s: float = READY_S) -> None:
        """Stop containers, start them again, and wait until they are healthy.

        Unlike `restart`, this does not close connections that bypass straybit's proxies.
        """
        containers = self._containers
        names = containers.with_guests(names)
        to_stop = [name for name in names if containers.ended(name) is None]
        for name in to_stop:
            containers.require_stoppable(service_of(name), "restarted")
        for name in names:
            for member in reversed(containers.with_guests([name])):
                if member in to_stop:
                    containers.terminate(member)
            if containers.ended(name) is not None:  # its restart policy may have been faster
                containers.start(name)

        def are_healthy() -> bool:
            return not any(containers.trouble(name) for name in names if containers.running(name))

        LIVE.wait_until(are_healthy, min(within_s, READY_S))
