"""Fetch the whole text of the application's web pages."""

from __future__ import annotations

from contextlib import suppress
from typing import NamedTuple

from straybit.backends import BackendError
from straybit.stores.own_data.values.pages import PageText
from straybit.targets.compose.callers.pages import MAX_JSON_BYTES, PageBody, PageClient
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import Page


class ServicePage(NamedTuple):
    """A service, and one of the web pages that the description lists for it under `get`."""

    service: str
    page: Page


def visit_pages(services: ComposeServices) -> dict[ServicePage, PageText]:
    """Fetch the text of each of the callers' web pages that works.

    Pages that fail are left to the callers' probes.
    """
    client = PageClient(services)
    texts = {}
    for service, settings in services.description.callers.items():
        if settings.optional or service not in services.names:
            continue
        for page in settings.pages:
            with suppress(OSError, BackendError):
                answer = client.get(service, page, reads=PageBody.ANY)
                is_whole = len(answer.body.encode()) < MAX_JSON_BYTES
                if is_whole and not (answer.is_failure or answer.is_refusal):
                    texts[ServicePage(service, page)] = PageText.parse(answer.body)
    return texts
