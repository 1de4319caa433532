"""Options of commands that only earlier versions document."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

rebuild_option = click.option("--rebuild", type=click.Path(path_type=Path), hidden=True)
"""0.1: `campaign --rebuild DIR` writes the map and the database again, and runs no trial."""

scenario_option = click.option(
    "--scenario", type=click.Choice(["single"]), hidden=True, expose_value=False
)
"""0.1: `replay --scenario single`, the only value that the option accepted."""


def own_target(_: click.Context, __: click.Parameter, name: Any) -> Any:
    """0.1: `replay --target reference` names the default."""
    return None if name == "reference" else name
