"""The ports of localhost that a visit can use, and where a copy has them."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.target import Address
from straybit.targets.compose.containers.programs import guess_store
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.addresses import address_variables
from straybit.targets.compose.copying.visitor_setup import list_forwards
from straybit.targets.compose.description.links import Model, owner_of


def first_ports(model: Model) -> dict[tuple[str, int], int]:
    """Return the localhost port at which each service's container port is published.

    Ports that Docker chooses anew at each start are left out, since a recorded visit needs a fixed
    one.
    """
    ports: dict[tuple[str, int], int] = {}
    for forward in list_forwards(model, {}):
        ports.setdefault((forward.service, forward.service_port), forward.port)
    return ports


def list_pages(services: ComposeServices) -> dict[tuple[str, int], int]:
    """Return the published localhost ports of the running services that may serve web pages.

    Every service counts, except known databases.
    """
    ports = first_ports(services.application.model).items()
    running = ((place, port) for place, port in ports if place[0] in services.names)
    return {place: port for place, port in running if _may_serve_pages(services, place[0])}


def _may_serve_pages(services: ComposeServices, name: str) -> bool:
    """Return whether a container may serve web pages, which all but known databases may."""
    store = guess_store(services.details[name])
    return not (store and store.kind)


def lead_to_copy(services: ComposeServices) -> dict[int, Address]:
    """Return the copy's address for each localhost port that the original publishes."""
    forwards = list_forwards(services.application.model, {})
    running = (one for one in forwards if one.service in services.names)
    return {one.port: services.routes.lasting(one.service, one.service_port) for one in running}


def point_at_localhost(model: Model) -> Iterator[tuple[str, str]]:
    """Yield address variables such as STRAYBIT_WEB_8000 for a script whose requests are recorded.

    Their values name ports of localhost that the recording proxy serves. Their usual values lead
    straight to the copy, so the requests would not be recorded.
    """
    ports = first_ports(model)
    for variable, (service, port) in address_variables(model).items():
        yield variable, f"localhost:{ports.get((owner_of(model, service), port), port)}"
