"""List the volumes of the Docker engine."""

from __future__ import annotations

from typing import Any

from straybit.backends.containers.engine import Engine


def list_volumes(engine: Engine) -> dict[str, dict[str, Any]]:
    """Return Docker's description of each of its volumes, by name."""
    listing = engine.ask(lambda api: api.volumes(), "volumes cannot be listed")
    return {volume["Name"]: volume for volume in listing["Volumes"] or ()}
