"""The services and jobs that an update starts, and that may therefore migrate the data."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from functools import partial

from docker import APIClient

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of, service_of_hook
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.callers.ports import listening_ports
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.containers.replacement_watch import EVENT_POLL_S, EVENT_TIMEOUT_S
from straybit.targets.compose.disks.stops import kill_each
from straybit.targets.compose.store_drivers.starts import is_store
from straybit.targets.compose.system.host import ComposeHost

MAX_STARTS = 3
"""The number of starts by a restart policy after which a service is no longer awaited."""


def find_servers(host: ComposeHost) -> set[str]:
    """Return the services that listen on any port. Raises BackendError and ProxyError."""
    services = host.services
    return {service_of(name) for name in services.names if listening_ports(services, name)}


class Migrators:
    """The services that start when an application is updated, and so may run a database migration.

    One-off services count, too. `servers` are the services that listened before the update.

    Create this when the new containers exist, and have not started. Methods raise BackendError.
    """

    def __init__(self, host: ComposeHost, copy: ApplicationCopy, servers: Collection[str]) -> None:
        self._host = host
        self._containers = containers = host.services
        self._copy = copy
        self._servers = servers
        poolers = {name for store in host.driven for name in store.settings.proxies}
        waiting = (name for name, one in copy.by_name().items() if one.state not in STARTED)
        self.services = {service_of(name) for name in waiting if not is_store(containers, name)}
        self.services -= poolers
        self.names = [name for name in containers.names if service_of(name) in self.services]
        """The containers of the migrating services, without the jobs."""
        self._starts: dict[str, int] = {}
        self._since = 0.0

    def note_up(self) -> None:
        """Record the time and how often each container has started, before a `docker compose up`.

        The containers that have exited are marked, so that their next start is no surprise.
        """
        containers = self._containers
        self._starts = {name: containers.starts(name) for name in self.names}
        self._since = LIVE.now()
        for name in filter(containers.ended, self.names):
            containers.expect_exit(name)

    def is_starting(self, service: str) -> bool:
        """Return whether a service is still starting up, so that its writes may be a migration.

        That holds while its own containers do not run, as for a one-off job or a compose hook, and
        for a server until it listens on a port.
        """
        containers = self._containers
        running = [one for one in containers.replicas_of(service) if self._is_running(one)]
        if not running or service not in self._servers:
            return not running
        self._host.require_attachment().sidecars.update()
        return not any(listening_ports(containers, name) for name in running)

    def _is_running(self, name: str) -> bool:
        return self._containers.status(name) == "running"

    def works(self, name: str) -> bool:
        """Return whether a container listens on a port, is healthy, and passes its probes."""
        if self._containers.trouble(name) or self.is_starting(service_of(name)):
            return False
        callers = self._host.callers
        return not (callers.has_check(name) and callers.find_problems(name, self._since))

    def have_settled(self) -> bool:
        """Return whether each service of the updated application works, or has failed for good."""
        return all(self._has_given_up(name) or self.works(name) for name in self.names)

    def _has_given_up(self, name: str) -> bool:
        starts = self._containers.starts(name) - self._starts[name]
        return starts >= MAX_STARTS or self._containers.status(name) not in STARTED

    def find_running(self) -> set[str]:
        """Return the services that an application's update has started, and that are running.

        The containers of compose's hooks count, too.
        """
        return set(self._find_containers(STARTED).values()) & self.services

    def find_failed(self) -> set[str]:
        """Return the services of a new version that have failed since the last `docker compose up`.

        A service has failed if a container has exited with an error, even that of a compose hook.
        """
        failed = set()
        for id, service in self._find_containers(["exited"]).items():
            details = self._copy.inspect(id)
            if details and details.state.exit_code:
                started_at = self._containers.clock.from_unix(details.state.started_unix)
                if started_at > self._since:
                    failed.add(service)
        return failed & self.services

    def _find_containers(self, states: Collection[str]) -> dict[str, str]:
        """Map the id of each container in one of the given states to its service.

        The containers of compose's hooks are included.
        """
        copy = self._copy
        summaries = (summary for summary in copy.members() if summary.state in states)
        return {one.id: copy.service_in(one) or service_of_hook(one) for one in summaries}

    def kill(self, services: Collection[str]) -> None:
        """Send SIGKILL to all containers of the given services, including those of their hooks.

        No restart policy undoes that.
        """
        containers = self._containers
        started = self._find_containers(STARTED)
        ids = {id for id, service in started.items() if service in services}
        names = [name for name in containers.names if containers.id_of(name) in ids]
        for id in ids.difference(map(containers.id_of, names)):
            with suppress(EngineError):  # it may have exited already
                self._copy.engine.ask(partial(_kill, id), "a job cannot be killed")

        def are_starts_known() -> bool:
            return not any(containers.ended(name) and self._is_running(name) for name in names)

        LIVE.wait_until(are_starts_known, EVENT_TIMEOUT_S, every_s=EVENT_POLL_S)
        kill_each(containers, names)


def _kill(id: str, api: APIClient) -> None:
    api.kill(id, "SIGKILL")
