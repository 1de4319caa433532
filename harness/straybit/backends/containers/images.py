"""The images that a cluster in containers is started from:
named by variables, checked before anything starts.
"""

from __future__ import annotations

import os
from importlib.metadata import version

from straybit.backends import BackendError
from straybit.backends.containers.engine import Engine, EngineError

VERSION_LABEL = "straybit.version"
TOXIPROXY = "ghcr.io/shopify/toxiproxy:2.12.0"


def images() -> dict[str, str]:
    """Return the name of each image, by its variable in compose.yaml."""
    return {
        "STRAYBIT_IMAGE": os.environ.get("STRAYBIT_IMAGE") or f"straybit:{version('straybit')}",
        "STRAYBIT_TOXIPROXY_IMAGE": os.environ.get("STRAYBIT_TOXIPROXY_IMAGE") or TOXIPROXY,
    }


def image_doubts(engine: Engine) -> dict[str, str]:
    """Return what is wrong with each image: it is missing, or has another version.

    Raises EngineError.
    """
    ours, toxiproxy = images().values()
    doubts: dict[str, str] = {}
    labels = _labels(engine, ours)
    if labels is None:
        doubts[ours] = (
            f"there is no image {ours}: "
            "make it with `straybit image`, or name another in STRAYBIT_IMAGE"
        )
    elif labels.get(VERSION_LABEL) != version("straybit"):
        holds = labels.get(VERSION_LABEL, "something else")
        doubts[ours] = (
            f"the image {ours} holds {holds}, and this is straybit {version('straybit')}: "
            "`straybit image`"
        )
    if _labels(engine, toxiproxy) is None:
        doubts[toxiproxy] = (
            f"there is no image {toxiproxy}: "
            f"`docker pull {toxiproxy}`, or name another in STRAYBIT_TOXIPROXY_IMAGE"
        )
    return doubts


def require_images(engine: Engine) -> None:
    """Raise BackendError with one line when an image is missing or of another version."""
    if doubts := image_doubts(engine):
        raise BackendError("; ".join(doubts.values()))


def _labels(engine: Engine, name: str) -> dict[str, str] | None:
    try:
        found = engine.ask(
            lambda api: api.inspect_image(name),
            f"the image {name} cannot be inspected",  # type: ignore[no-untyped-call]
        )
    except EngineError as error:
        if error.said == "not found":
            return None
        raise
    return (found.get("Config") or {}).get("Labels") or {}
