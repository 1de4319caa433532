"""`straybit proxy`: run only the proxy."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import click

from straybit.cli._options import option


@click.command("proxy")
@option("--host", default="127.0.0.1", help="Address of the HTTP API.")
@option(
    "--port",
    type=click.IntRange(0, 65535),
    default=8474,
    help="Port of the HTTP API; 0 chooses a free one.",
)
@option(
    "--allow-host",
    "names",
    multiple=True,
    metavar="NAME",
    help="Let clients call the API by this host name, too; can be repeated.",
)
@option(
    "--config",
    type=click.Path(path_type=Path),
    help="JSON file of proxies to create, as for POST /populate.",
)
@option("--seed", type=click.IntRange(0), default=0, help="Seed for toxicity and jitter.")
@option(
    "--wire", "wires", multiple=True, metavar="MODULE:ATTR", help="Add a wire; can be repeated."
)
@option("--verbose", is_flag=True, help="Print every connection, flip and event.")
def command(**options: Any) -> None:  # noqa: ANN401 - click checked them, and passes them on by name
    """Run the proxy, which has Toxiproxy's HTTP API and can flip bits, until Ctrl-C."""
    from straybit_faults.proxy.serve import ProxyStartError, run_proxy  # noqa: PLC0415 - not needed for --help

    sys.path.append(str(Path.cwd()))  # so that --wire finds the user's own modules
    try:
        run_proxy(**options, console=sys.stdout)
    except ProxyStartError as error:
        raise click.ClickException(str(error)) from None
