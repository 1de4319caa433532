"""Ask the original of a store for the data that a copy has lost before any trial. This only reads.

A copy is what a crash would leave. It lacks a transient queue, and its unlogged tables are empty,
so no trial on it could lose them. It also lacks the rows that its own first start has wiped.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from typing import Any

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.backends.containers.reach import has_bridge_here
from straybit.backends.containers.route import HOST
from straybit.backends.containers.tunnel import open_tunnel
from straybit.chaos.history.survey import Dataset
from straybit.stores.catalog import driver_for
from straybit.stores.driver import Driver
from straybit.stores.node import StoreNode, StoreRun
from straybit.stores.own_data.contents import DatasetReader
from straybit.stores.own_data.readers import READ_TIMEOUT_S
from straybit.stores.own_data.reading import Reading
from straybit.stores.own_data.volatile import VolatileData
from straybit.stores.own_data.watch import read_few, read_volatile
from straybit.stores.survey import survey_store
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.original_access import reading_original
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import container_of

_Route = Callable[[str, int], tuple[str, int]]


def read_original(
    name: str, copies: Sequence[StoreNode[Any]], services: ComposeServices
) -> VolatileData:
    """Read the data that the user's original store keeps only in memory, and a copy lacks.

    This asks the originals of the given nodes, if those are running. Raises EngineError.
    """
    if not (present := _with_originals(copies, services)):
        return VolatileData()
    if copies[0].settings.host:
        return VolatileData(why_unread="it only trusts clients in its own container")
    with _reaching(present, services) as (nodes, connect):
        survey = survey_store(name, nodes, lambda node: closing(connect(node, READ_TIMEOUT_S)))
        return read_volatile(survey, connect)


def read_dataset_in_original(
    dataset: Dataset, copies: Sequence[StoreNode[Any]], services: ComposeServices
) -> Reading:
    """Read a few items of a table or topic in the user's original store, if that is possible.

    Raises EngineError.
    """
    if not (present := _with_originals(copies, services)) or copies[0].settings.host:
        return Reading()
    with _reaching(present, services) as (nodes, connect):
        return read_few(dataset, [node.name for node in nodes], connect)


def works_in_original(
    ask: Callable[[Driver[Any, Any]], object],
    copies: Sequence[StoreNode[Any]],
    services: ComposeServices,
) -> bool:
    """Return whether a driver's request succeeds on the user's original store.

    It is sent to the original of the first of the given nodes.
    """
    if not (present := _with_originals(copies, services)) or copies[0].settings.host:
        return False
    with suppress(OSError, EngineError), _reaching(present, services) as (nodes, connect):
        with closing(connect(nodes[0].name, READ_TIMEOUT_S)) as driver:
            ask(driver)
        return True
    return False


def _originals(services: ComposeServices) -> Mapping[str, ContainerDetails]:
    return services.copy.originals if services.copy else {}


def _with_originals(
    copies: Sequence[StoreNode[Any]], services: ComposeServices
) -> list[StoreNode[Any]]:
    if not issubclass(driver_for(copies[0].settings.kind), DatasetReader):
        return []
    return [node for node in copies if container_of(node.name) in _originals(services)]


@contextmanager
def _reaching(
    copies: Sequence[StoreNode[Any]], services: ComposeServices
) -> Iterator[tuple[list[StoreNode[Any]], Callable[[str, float], Driver[Any, Any]]]]:
    """Yield the nodes of the user's original store, and a function that connects to one of them.

    They are the originals of the given nodes of a copy.
    """
    driver = driver_for(copies[0].settings.kind)
    with _open_route(services) as route:
        run: StoreRun[Any] = StoreRun()
        nodes = {one.name: _as_original(one, _originals(services), route, run) for one in copies}
        run.nodes = list(nodes.values())
        yield run.nodes, lambda node, timeout_s: driver(nodes[node], timeout_s)


@contextmanager
def _open_route(services: ComposeServices) -> Iterator[_Route]:
    """Yield a function that maps a port of an original container to an address that reaches it.

    Connections come from the Docker engine's host, directly or through a tunnel. The original is
    left untouched: no container joins its network namespaces.
    """
    engine = services.application.engine
    if has_bridge_here(engine):
        with reading_original():
            yield lambda address, port: (address, port)
        return
    with closing(open_tunnel(proxy_image(engine, lambda _: None))) as tunnel:
        yield lambda address, port: (HOST, tunnel.open_to(address, port))


def _as_original(
    copy: StoreNode[Any],
    originals: Mapping[str, ContainerDetails],
    route: _Route,
    run: StoreRun[Any],
) -> StoreNode[Any]:
    container = originals[container_of(copy.name)]
    service = service_of(copy.name)
    owner_id = container.host_config.network_mode.removeprefix("container:")
    owner = next((one for one in originals.values() if one.id == owner_id), container)
    places = owner.network_settings.networks.values()
    addresses = [place.ipv4_address for place in places if place.ipv4_address]

    def address_of(port: int) -> tuple[str, int]:
        if not addresses:
            raise ConnectionError(f"{container.name} has no IPv4 address")
        return route(addresses[0], port)

    hosts = {service, container.name, container.config.hostname, *addresses}
    hosts.update(*(place.aliases for place in places))
    return replace(
        copy,
        run=run,
        address=partial(address_of, copy.settings.port_of(service)),
        address_of=address_of,
        incarnation=int,
        hosts=lambda: hosts,
        execute=partial(_execute, container.id),
    )


def _execute(id: str, command: str, timeout_s: float) -> str:
    """Run a shell command in a container of the original, and return its output.

    RabbitMQ lists its queues only through its own command-line tools.
    """
    try:
        return ask_docker(["exec", id, "sh", "-c", command], budget_s=timeout_s)
    except EngineError as error:
        raise OSError(error.reason or str(error)) from None
