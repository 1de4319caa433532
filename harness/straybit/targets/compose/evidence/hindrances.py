"""Find what may have kept containers from recovering after a fault."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from straybit.backends.containers.containers import service_of
from straybit.chaos.history.hindrances import Hindrance, HindranceKind
from straybit.targets.compose.containers.activity import is_working
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import container_of


class HindranceSearch:
    """Finds what may have kept a container down after a fault: blocked calls, or a slow start.

    A sealed copy blocks calls to outside hosts. A service that worked before the trial did not need
    the hosts that were blocked by then, such as those for telemetry, and its old container has
    started without any. So only a newly blocked host of a new container can be to blame. Methods
    raise BackendError.
    """

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._blocked_before: Mapping[str, Sequence[str]] = {}

    def begin_trial(self) -> None:
        """Record the outside hosts that the sealed copy has already blocked before a trial."""
        self._blocked_before = self._blocked_hosts()

    def _blocked_hosts(self) -> Mapping[str, Sequence[str]]:
        copy = self._services.copy
        return copy.blocked_hosts() if copy else {}

    def find(self, node: str, since: float) -> Iterator[Hindrance]:
        """Yield what may have delayed a node's recovery: a blocked outside call, or a slow start.

        `since` is the time at which the faults began.
        """
        services, name = self._services, container_of(node)
        if name not in services.names:
            return
        state = services.inspect(name).state
        if state.status == "created":  # compose has waited for another service in vain
            for service in self._failed_services():
                yield from self._find_blocked_calls(node, service)
        elif name in services.replacements.replaced_since(since):
            yield from self._find_blocked_calls(node, service_of(name))

        is_new_process = state.status == "running" and services.started_at(name) > since
        engine = services.application.engine
        if is_new_process and is_working(engine, services.id_of(name), state.pid):
            yield Hindrance(node, HindranceKind.STARTING)

    def _find_blocked_calls(self, node: str, caller: str) -> Iterator[Hindrance]:
        hosts = tuple(self._blocked_hosts().get(caller, ()))
        if new := tuple(one for one in hosts if one not in self._blocked_before.get(caller, ())):
            yield Hindrance(node, HindranceKind.NEW_BLOCKED_CALL, caller, new)
        elif hosts:
            yield Hindrance(node, HindranceKind.OLD_BLOCKED_CALL, caller, hosts)

    def _failed_services(self) -> Iterator[str]:
        """Yield each service with a container that has exited with an error or is unhealthy.

        That includes one-off jobs.
        """
        application = self._services.application
        for name, summary in application.by_name().items():
            details = application.inspect(summary.id)
            if details and (details.state.exit_code or details.state.health.status == "unhealthy"):
                yield service_of(name)
