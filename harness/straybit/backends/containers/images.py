"""Inspect images, and check that those of a cluster are present before anything starts."""

from __future__ import annotations

import os
from importlib.metadata import version
from typing import Any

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


def image_problems(engine: Engine) -> dict[str, str]:
    """Return an error message for each image that is missing or has the wrong version.

    Raises EngineError.
    """
    node_image, toxiproxy = images().values()
    problems: dict[str, str] = {}
    labels = read_labels(engine, node_image)
    if labels is None:
        problems[node_image] = (
            f"there is no image {node_image}: "
            "make it with `straybit image`, or name another in STRAYBIT_IMAGE"
        )
    elif labels.get(VERSION_LABEL) != version("straybit"):
        image_version = labels.get(VERSION_LABEL, "something else")
        problems[node_image] = (
            f"the image {node_image} holds {image_version}, "
            f"and this is straybit {version('straybit')}: "
            "rebuild it with `straybit image`"
        )
    if read_labels(engine, toxiproxy) is None:
        problems[toxiproxy] = (
            f"there is no image {toxiproxy}: "
            f"`docker pull {toxiproxy}`, or name another in STRAYBIT_TOXIPROXY_IMAGE"
        )
    return problems


def require_images(engine: Engine) -> None:
    """Raise BackendError if an image is missing or has the wrong version."""
    if problems := image_problems(engine):
        raise BackendError("; ".join(problems.values()))


def inspect_image(engine: Engine, name: str) -> dict[str, Any]:
    """Return the engine's details of an image. Raises EngineError, also if it is missing."""
    details: dict[str, Any] = engine.ask(
        lambda api: api.inspect_image(name),  # type: ignore[no-untyped-call]
        f"the image {name} cannot be inspected",
    )
    return details


def find_image(engine: Engine, name: str) -> dict[str, Any]:
    """Return the details of an image, or none if the engine lacks it. Raises EngineError."""
    try:
        return inspect_image(engine, name)
    except EngineError as error:
        if error.reason == "not found":
            return {}
        raise


def read_labels(engine: Engine, name: str) -> dict[str, str] | None:
    """Return the labels of an image, or None if the engine lacks it. Raises EngineError."""
    if not (image := find_image(engine, name)):
        return None
    return (image.get("Config") or {}).get("Labels") or {}
