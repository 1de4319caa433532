"""Which services to leave out of a copy for their refused Docker requests. This does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from straybit.targets.compose.copying.view.sockets import is_socket_proxy
from straybit.targets.compose.description.links import Model, find_links


def choose_left_out(
    refusals: Mapping[str, str], model: Model, *, needed: Collection[str], failed: Collection[str]
) -> dict[str, str]:
    """Choose which services to omit from the next attempt to start a copy, for their use of Docker.

    Those are services whose requests the copy's read-only imitation of the Docker API has refused.
    One that still runs stays if another service calls it, or if it publishes a port or is a proxy
    for the Docker socket. Without it, other services would fail through no fault of theirs.
    """
    called = {link.callee for link in find_links(model)}
    services = model["services"].items()
    serving = {
        name for name, service in services if service.get("ports") or is_socket_proxy(service)
    }
    kept = (called | serving).difference(failed).union(needed)
    return {name: reason for name, reason in refusals.items() if name not in kept}
