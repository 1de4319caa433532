"""Create a container that is like another one, and leave that one as it is."""

from __future__ import annotations

import io
import secrets
import tarfile
from collections.abc import Callable
from functools import partial
from typing import Any

from docker import APIClient

from straybit.backends.containers.engine import Engine
from straybit.backends.containers.images import inspect_image
from straybit.targets.compose.containers.creation import (
    create_container,
    inspect_with_network_names,
)
from straybit.targets.compose.containers.succession import SUBSTITUTES
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.maintenance import settings


def create_substitute(
    engine: Engine,
    id: str,
    *,
    service: Model,
    disks: CopyDisks,
    changes: settings.MountChanges,
    image: str = "",
    files_from: str = "",
    adjust: Callable[[dict[str, Any]], dict[str, Any]] = dict,
) -> str:
    """Create a container with the settings of an existing one, and return its id.

    It lasts as long as the copy of the application. Raises EngineError.
    `adjust` can change the request that creates it.
    `files_from` is another container that has its `configs` and `secrets`.
    """
    old = engine.ask(partial(inspect_with_network_names, id), "a container cannot be inspected")
    old_image = inspect_image(engine, old["Image"])
    body = settings.own_config(old, old_image, service)
    labels = {SUBSTITUTES: old["Name"].lstrip("/"), **body["Labels"], **disks.labels}
    body |= {
        "Image": image or old["Image"],
        "Labels": labels,
        "HostConfig": settings.host_config(old, changes),
        "NetworkingConfig": {"EndpointsConfig": settings.endpoints(old, service)},
    }
    name = f"straybit-{secrets.token_hex(2)}-{labels[SUBSTITUTES]}"
    new_id = create_container(engine, disks.guardian, name, adjust(body))
    for path in settings.injected_files(old, service):
        engine.ask(partial(copy_file, files_from or id, name, path), f"{path} cannot be copied")
    return new_id


def copy_file(source: str, target: str, path: str, api: APIClient) -> None:
    """Copy a file from one container to another, and create its parent folders there.

    Docker creates them because the uploaded tar archive has the file's whole path.
    """
    chunks, _ = api.get_archive(source, path)
    packed = io.BytesIO()
    with (
        tarfile.open(fileobj=io.BytesIO(b"".join(chunks))) as archive,
        tarfile.open(fileobj=packed, mode="w") as copy,
    ):
        (member,) = archive.getmembers()
        member.name = path.lstrip("/")
        copy.addfile(member, archive.extractfile(member))
    api.put_archive(target, "/", packed.getvalue())
