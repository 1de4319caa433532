"""Addresses of a copy that a person can be given, because they never lead on to the original."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager

from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.recording.ports import lead_to_copy, list_pages
from straybit.targets.compose.recording.proxy import RecordingProxy


@contextmanager
def side_doors(services: ComposeServices) -> Iterator[dict[tuple[str, int], str]]:
    """Yield the address for each service and port that may serve pages, during the block."""
    with closing(RecordingProxy(lead_to_copy(services))) as proxy:
        yield {place: proxy.open_side_door(port) for place, port in list_pages(services).items()}
