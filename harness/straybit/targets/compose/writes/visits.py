"""The visits that a description names, and their use as probes."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import urlsplit

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.history.visitor import VISITOR
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.links import Model, names_of
from straybit.targets.compose.description.visit_file import VisitFile, load_visit
from straybit.targets.compose.network.traffic import link_ends
from straybit.targets.compose.writes.clients import VisitClient
from straybit_faults.client import ProxyServer
from straybit_faults.visit.protocol import Setup

TELLING_VISITS = 3


def read_visits(
    application: Application, description: Description
) -> Iterator[tuple[str, VisitFile, Setup]]:
    """Load the recorded visits that a description names. Raises TargetError.

    Yield the node name of each, its file, and the settings for replaying it.
    """
    if description.visits and VISITOR in application.model["services"]:
        raise TargetError(f"`visits` need straybit's {VISITOR}, but a service has that name.")
    own_file = application.description_file
    folder = own_file.path.parent if own_file else application.folder
    nodes = set(description.write)
    for node, name in description.visit_files:
        if node in nodes:
            raise TargetError(
                f"`visits` has {name}, but its name {node} is taken. Rename that file."
            )
        nodes.add(node)
        file = load_visit(Path(folder, name))
        variables = file.choose_variables(application.read_variables())
        yield node, file, Setup(file.visit, variables, _route_to(file, application.model))


def _route_to(file: VisitFile, model: Model) -> str:
    """Return the URL at which the visitor reaches the address of a recorded visit.

    Any host name but that of a service stands for the user's machine, whose published ports the
    visitor has on its own localhost.
    """
    address = urlsplit(file.visit.address)
    services = model["services"].items()
    if any(address.hostname in names_of(name, service) for name, service in services):
        return file.visit.address
    port = f":{address.port}" if address.port else ""
    return f"{address.scheme}://127.0.0.1{port}"


def open_visits(
    services: ComposeServices, application: ContainerGroup, description: Description
) -> dict[str, VisitClient]:
    """Return a client that replays each recorded visit from the visitor, by node name.

    Raises TargetError.
    """
    if services.visitor is None or not isinstance(application, Application):
        return {}
    return {
        node: VisitClient(file, services.visitor.replay(setup))
        for node, file, setup in read_visits(application, description)
    }


def find_reached_links(visit: Callable[[], None], proxies: ProxyServer) -> set[tuple[str, str]]:
    """Return the caller and the callee of each link that replaying a recorded visit uses.

    A link counts if the proxies record traffic on it during each of several replays, and none in
    the pauses between them. Raises BackendError and ProxyError.
    """
    next_event = 0

    def take_links() -> set[tuple[str, str]]:
        nonlocal next_event
        events = proxies.traffic(next_event).passages
        next_event = events[-1].seq + 1 if events else next_event
        return {link_ends(event.proxy) for event in events if event.data}

    take_links()
    by_visit: list[set[tuple[str, str]]] = []
    in_pauses: set[tuple[str, str]] = set()
    while len(by_visit) < TELLING_VISITS and all(by_visit):
        began = LIVE.now()
        visit()
        by_visit.append(take_links())
        LIVE.pause(LIVE.now() - began)
        in_pauses |= take_links()
    return set.intersection(*by_visit) - in_pauses


class VisitProbe:
    """Probes an application by replaying a recorded visit's login and checking its web pages."""

    def __init__(self, client: VisitClient) -> None:
        self._client = client
        self._passed_at = -math.inf

    def find_failure(self, since: float) -> str:
        """Replay a recorded visit's login and web pages; return what fails, or an empty string.

        The login is only repeated if the last one was before `since`, because an application may
        limit how often one can log in.
        """
        began = LIVE.now()
        try:
            if self._passed_at <= since:
                self._client.log_in()
                self._passed_at = began
            self._client.open_pages()
        except BackendError as error:
            self._passed_at = -math.inf
            return str(error)
        return ""
