"""Find the services that were left out of a copy, and whose absence cannot affect tests."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.layer import read_layer
from straybit.targets.compose.description.links import Model, find_links

_STORING = ("bind", "volume")


def find_idle_services(copy: ApplicationCopy) -> Iterator[str]:
    """Yield each service that was left out of a copy, and whose absence cannot affect the tests.

    Such a service has no data and no published port, and is linked to no other service. An example
    is an updater that only uses the Docker socket. Raises EngineError.
    """
    model = copy.original.model
    linked = {name for link in find_links(model) for name in (link.caller, link.callee)}
    for name, service in model["services"].items():
        if needed := service.get("depends_on"):
            linked.update([name, *needed])
    for name in sorted(copy.left_out.keys() & model["services"].keys() - linked):
        service = model["services"][name]
        if not (_is_reachable(service) or _has_data(copy, name, service)):
            yield name


def _is_reachable(service: Model) -> bool:
    """Return whether a compose service can be reached from outside its Docker networks.

    It can if it publishes a port, or shares the network of the host or of another container.
    """
    return bool(service.get("ports")) or service.get("network_mode", "none") != "none"


def _is_socket(mount: Model) -> bool:
    """Return whether a mount is a socket, judging by its name.

    The path is on the engine's host, which may be another machine.
    """
    return mount["type"] == "bind" and str(mount["source"]).endswith(".sock")


def _has_data(copy: ApplicationCopy, name: str, service: Model) -> bool:
    mounts = service.get("volumes") or ()
    writable = [one for one in mounts if one["type"] in _STORING and not one.get("read_only")]
    if service.get("volumes_from") or not all(map(_is_socket, writable)):
        return True
    for container, summary in copy.original.by_name().items():
        if service_of(container) == name:
            points = [one.destination for one in summary.mounts]
            if summary.volumes or read_layer(copy.engine, summary.id, skip=points).files:
                return True
    return False
