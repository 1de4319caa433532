"""Generate compose.yaml for a topology, with a container per service and two proxies per link."""

from __future__ import annotations

from importlib.metadata import version

import msgspec
from jinja2 import Environment, PackageLoader, StrictUndefined

from straybit.backends.containers.owner import OWNER, RUN
from straybit_nodes import contained
from straybit_nodes.topology import Topology

_NET_VARIABLE = f"${{STRAYBIT_NET:-{contained.NET}}}"


def compose_yaml(
    topology: Topology = Topology(),  # noqa: B008 - frozen
    *,
    links_file: str = "",
) -> str:
    """Return the text of compose.yaml. Raises ValueError for a topology with too many services.

    With `links_file`, it includes that file instead of listing the links; see `links_yaml`.
    """
    return _render("compose.yaml.j2", topology, links_file=links_file)


def pod_yaml(topology: Topology) -> str:
    """Like `compose_yaml`, but the containers form a pod; see `straybit_nodes.contained`."""
    return _render("compose.yaml.j2", topology, net=contained.POD_NET, links_file="")


def links_yaml(topology: Topology) -> str:
    """Return the text of a compose file that has only Toxiproxy's list of links."""
    return _render("links.yaml.j2", topology)


def _render(
    template: str, topology: Topology, *, net: str = _NET_VARIABLE, **variables: str
) -> str:
    environment = Environment(
        loader=PackageLoader("straybit.targets.reference", "."),
        undefined=StrictUndefined,
        trim_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template(template).render(
        at=contained,
        layout=contained.Layout(topology, net),
        topology=msgspec.json.encode(topology).decode(),
        version=version("straybit"),
        RUN=RUN,
        OWNER=OWNER,
        **variables,
    )
