"""The ports on which the services of the application listen."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.errors import TargetError
from straybit.chaos.steady import await_no_problems
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import UNKNOWN_PORT, owner_of, published_ports
from straybit.waiting import waiting_for

POLL_S = 0.3


def listening_ports(services: ComposeServices, container: str) -> set[int]:
    """Return the ports that listen in a container's network namespace.

    There are none until straybit's proxy has attached to it again after a restart. Raises
    TargetError and ProxyError.
    """
    attachment = services.proxies
    if not isinstance(attachment, Attachment):
        raise TargetError(
            "straybit cannot see the `ports` of `callers`, because it cannot attach on this "
            "engine. Remove them, or see `straybit doctor`."
        )
    owner = owner_of(services.application.model, service_of(container))
    name = container if owner == service_of(container) else owner
    id = services.id_of(name) if name in services else ""
    own = (sidecar for sidecar in attachment.sidecars if sidecar.container_id == id)
    ports = {port for sidecar in own for port in attachment.sidecars.listening(sidecar)}
    attachment.sidecars.hub.require_working()  # otherwise the service would get the blame
    return ports


def await_servers(services: ComposeServices, timeout_s: float) -> tuple[str, ...]:
    """Wait until the services that should be servers listen on a port; return those that do not."""
    with waiting_for("the services to listen", timeout_s):
        return await_no_problems(lambda: _find_silent(services), LIVE, timeout_s, every_s=POLL_S)


def _find_silent(services: ComposeServices) -> Iterator[str]:
    application = services.application
    callees = {link.callee for link in application.guess_links() if link.port != UNKNOWN_PORT}
    for name in services.names:
        service = service_of(name)
        caller = services.description.callers.get(service)
        is_called = service in callees or published_ports(application.model["services"][service])
        if caller and caller.ports:
            is_ready = listening_ports(services, name).issuperset(caller.ports)
        else:
            is_ready = bool(caller or not is_called or listening_ports(services, name))
        if not is_ready and services.status(name) != "exited":
            yield name
