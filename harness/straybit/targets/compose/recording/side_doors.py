"""The addresses of a copy that `init` prints. They never lead on to the original."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager

from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.addresses import address_variables, copy_addresses
from straybit.targets.compose.description.links import owner_of
from straybit.targets.compose.recording.ports import lead_to_copy, list_pages, may_serve_pages
from straybit.targets.compose.recording.proxy import RecordingProxy
from straybit.targets.compose.session import Say


@contextmanager
def showing_addresses(services: ComposeServices, say: Say) -> Iterator[None]:
    """Print an address for each published port of a copy, which works during the block."""
    if services.copy is None:
        yield
        return
    model, pages = services.application.model, list_pages(services)
    places = address_variables(model)
    with closing(RecordingProxy(lead_to_copy(services))) as proxy:
        for variable, own_address in copy_addresses(services).items():
            name, port = places[variable]
            local_port = pages.get((owner_of(model, name), port))
            address = proxy.open_side_door(local_port) if local_port else own_address
            scheme = "http://" if may_serve_pages(services, name) else ""
            say(f"Until init ends, the copy of {name}:{port} is at {scheme}{address}")
        yield
