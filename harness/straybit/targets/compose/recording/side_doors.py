"""The addresses of a copy that `init` prints. They never lead on to the original."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager

from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.addresses import address_variables
from straybit.targets.compose.description.links import owner_of
from straybit.targets.compose.recording.ports import lead_to_copy, list_pages
from straybit.targets.compose.recording.proxy import RecordingProxy
from straybit.targets.compose.session import Say


@contextmanager
def showing_addresses(services: ComposeServices, say: Say) -> Iterator[None]:
    """Print a local URL for each port of a copy that may serve web pages, valid during the block.

    A database gets none. Kafka, for one, sends its clients on to its configured address.
    """
    if services.copy is None:
        yield
        return
    model, pages = services.application.model, list_pages(services)
    with closing(RecordingProxy(lead_to_copy(services))) as proxy:
        for name, port in address_variables(model).values():
            if local_port := pages.get((owner_of(model, name), port)):
                address = proxy.open_side_door(local_port)
                say(f"Until the draft is written, the copy of {name}:{port} is at http://{address}")
        yield
