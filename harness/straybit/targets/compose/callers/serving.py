"""Wait until the services of a new copy answer their web pages."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.steady import await_no_problems
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.callers.ports import POLL_S
from straybit.targets.compose.containers.services import ComposeServices
from straybit.waiting import waiting_for

REQUESTS = 3
"""How often each page is requested in a row, so that a service renews its pooled connections.

Attaching straybit's proxy has closed those, and the next request on each may fail.
"""


def await_pages(services: ComposeServices, timeout_s: float) -> tuple[str, ...]:
    """Wait until no web page of the description's `callers` fails; return those that still do.

    A service may listen long before its database is ready.
    """
    find_failures = partial(_find_failures, services, PageClient(services))
    with waiting_for("the pages to answer", timeout_s or None):
        return await_no_problems(find_failures, LIVE, timeout_s, every_s=POLL_S)


def _find_failures(services: ComposeServices, client: PageClient) -> Iterator[str]:
    for name in services.names:
        caller = services.description.callers.get(service_of(name))
        if caller is None or caller.optional:
            continue
        for page in caller.pages * REQUESTS:
            try:
                answer = client.get(name, page)
            except OSError as error:
                yield f"{name} does not answer GET {page}: {error}"
            else:
                if answer.is_failure:
                    yield f"{name} answers GET {page} with {answer.status}"
