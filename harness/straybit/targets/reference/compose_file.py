"""Generate compose.yaml for a topology, with a container per service and two proxies per link."""

from __future__ import annotations

from importlib.metadata import version

import msgspec
from jinja2 import Environment, PackageLoader, StrictUndefined

from straybit.backends.containers.owner import OWNER, RUN
from straybit_nodes import contained
from straybit_nodes.topology import Topology


def compose_yaml(topology: Topology = Topology()) -> str:  # noqa: B008 - frozen
    """Return the text of compose.yaml. Raises ValueError for a topology with too many services."""
    environment = Environment(
        loader=PackageLoader("straybit.targets.reference", "."),
        undefined=StrictUndefined,
        trim_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template("compose.yaml.j2").render(
        at=contained,
        layout=contained.Layout(topology, f"${{STRAYBIT_NET:-{contained.NET}}}"),
        topology=msgspec.json.encode(topology).decode(),
        version=version("straybit"),
        RUN=RUN,
        OWNER=OWNER,
    )
