"""Read what belongs to the original. Functions raise EngineError."""

from __future__ import annotations

import os
from functools import partial

from straybit.backends.containers.engine import Engine, EngineError
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.copying.guard.rules import Json, Property
from straybit.targets.compose.copying.mounts import list_uses

_SHARED_NETWORKS = ("bridge", "host", "none")


def read_property(original: Application) -> Property:
    """Return the volumes, networks, paths and images that belong to an application."""
    engine, model = original.engine, original.model
    members = original.members()
    inspect = partial(_inspect, engine)

    written = [use.source for use in list_uses(model, {}) if use.is_writable]
    paths = {source.name for source in written if not source.is_volume}
    for summary in members:
        paths.update(one.source for one in summary.mounts if one.type == "bind" and one.is_writable)
    volumes = {volume["name"] for volume in (model.get("volumes") or {}).values()}
    networks = {network["name"] for network in (model.get("networks") or {}).values()}

    images, built = {summary.image for summary in members}, set()
    for name, service in model["services"].items():
        image = service.get("image") or f"{original.project}-{name}"
        if inspect("images", image):
            images.add(image)
            if "build" in service:
                built.add(image)
    return Property(
        project=original.project,
        files=_with_real_paths({str(file) for file in original.files}),
        volumes=volumes.union(*(summary.volumes for summary in members)),
        networks=networks.difference(_SHARED_NETWORKS),
        paths=_with_real_paths(set(filter(_may_hold_data, paths))),
        images=images,
        has_built_images=bool(built),
        inspect=inspect,
    )


def _may_hold_data(path: str) -> bool:
    """Return whether a host path may hold data, unlike a socket or a device.

    Many unrelated containers mount the same socket or device, such as /dev/null.
    """
    return os.path.isdir(path) or os.path.isfile(path) or not os.path.exists(path)  # noqa: PTH110, PTH112, PTH113 - these ignore paths that this user may not see


def _with_real_paths(paths: set[str]) -> set[str]:
    return paths.union(map(os.path.realpath, paths))


def _inspect(engine: Engine, kind: str, name: str) -> Json:
    api = engine.api
    call = {
        "containers": api.inspect_container,
        "images": api.inspect_image,
        "networks": api.inspect_network,
        "volumes": api.inspect_volume,
    }[kind]
    try:
        return engine.ask(lambda _: call(name), name)
    except EngineError as error:
        if error.reason == "not found":
            return {}
        raise
