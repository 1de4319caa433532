"""The edits of the compose files for each kind of change. They raise PatchError."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, assert_never

from straybit.causes.changes import (
    Change,
    Dependency,
    HostName,
    InitProcess,
    NamedVolume,
    PinnedImage,
    RestartPolicy,
    StoreFlag,
    Tmpfs,
)
from straybit.quoting.dollars import escape_dollars
from straybit.targets.compose.patching.document import SHARED, Document, Path
from straybit.targets.compose.patching.flags import add_flag
from straybit.targets.compose.patching.spelling import Value
from straybit.targets.compose.patching.stack import Stack
from straybit.targets.compose.patching.tree import PatchError

_STARTED = "service_started"
_HEALTHY = "service_healthy"


def write_change(  # noqa: PLR0911 - one for each kind of change
    stack: Stack, change: Change, image_commands: Mapping[str, Sequence[str]]
) -> Stack:
    """Return the compose files with one suggested change, such as a restart policy, applied.

    `image_commands` has the `CMD` of each service's image.
    """
    match change:
        case RestartPolicy():
            return _set(stack, change.service, "restart", change.policy)
        case HostName():
            return _set_host_name(stack, change)
        case InitProcess():
            return _set(stack, change.service, "init", value=True)
        case PinnedImage():
            return _set(stack, change.service, "image", escape_dollars(change.image))
        case NamedVolume():
            return _add_volume(stack, change)
        case Tmpfs():
            return _add_tmpfs(stack, change)
        case Dependency():
            return _add_dependency(stack, change)
        case StoreFlag():
            return add_flag(stack, change, image_commands.get(change.service, ()))
    assert_never(change)


def _set(stack: Stack, service: str, key: str, value: Value) -> Stack:
    file = stack.find_last(service, key, may_extend=True)
    return stack.edit(file, lambda document: document.set(("services", service, key), value))


def _set_host_name(stack: Stack, change: HostName) -> Stack:
    mode = stack.get(("services", change.service, "network_mode")) or ""
    if mode.startswith(("service:", "container:")):
        raise PatchError(f"{change.service} has the host name of another container")
    return _set(stack, change.service, "hostname", escape_dollars(change.name))


# -- mounts ----------------------------------------------------------------------------------------


def _add_volume(stack: Stack, volume: NamedVolume) -> Stack:
    service, point = volume.service, escape_dollars(volume.point)
    home = stack.find_home(service, "volumes")
    stack.refuse_tags(("volumes", volume.name))
    if any(volume.name in names for names in stack.list_values(("volumes",)).values()):
        raise PatchError(f"the name {volume.name} is taken")

    mount: Value = f"{volume.name}:{point}"
    if ":" in point:
        mount = {"type": "volume", "source": volume.name, "target": point}
    if volume.replaces_tmpfs:
        stack = _remove_tmpfs(stack, service, point)
    match list(_find_mounts(stack, service, "volumes", point)):
        case []:
            path: Path = ("services", service, "volumes")
            stack = stack.edit(home, lambda document: document.append(path, mount))
        case [(home, path, str(entry))] if ":" not in entry:
            stack = stack.edit(home, lambda document: document.set(path, mount))
        case [(home, path, {"type": "volume"} as entry)] if not entry.get("source"):
            source = (*path, "source")
            stack = stack.edit(home, lambda document: document.set(source, volume.name))
        case _:
            raise PatchError(f"{service} has another mount at {volume.point}")

    settings: Value = None
    if volume.existing:
        settings = {"external": True, "name": volume.existing}
    return stack.edit(home, lambda document: document.set(("volumes", volume.name), settings))


def _remove_tmpfs(stack: Stack, service: str, point: str) -> Stack:
    stack.find_home(service, "tmpfs")
    places = [(file, path) for file, path, _ in _find_mounts(stack, service, "tmpfs", point)]
    for file, path, entry in _find_mounts(stack, service, "volumes", point):
        if isinstance(entry, dict) and entry.get("type") == "tmpfs":
            places.append((file, path))
    if len(places) != 1:
        raise PatchError(f"{service} does not have exactly one entry for that tmpfs")
    [(file, path)] = places
    return stack.edit(file, lambda document: document.remove(path))


def _add_tmpfs(stack: Stack, tmpfs: Tmpfs) -> Stack:
    service, point = tmpfs.service, escape_dollars(tmpfs.point)
    home, path = stack.find_home(service, "tmpfs"), ("services", service, "tmpfs")
    if any(_find_mounts(stack, service, "tmpfs", point)):
        return stack
    if any(_find_mounts(stack, service, "volumes", point)):
        raise PatchError(f"{service} has another mount at {tmpfs.point}")
    if isinstance(other := stack.documents[home].get(path), str):
        return stack.edit(home, lambda document: document.set(path, [other, point]))
    return stack.edit(home, lambda document: document.append(path, point))


def _find_mounts(
    stack: Stack, service: str, key: str, point: str
) -> Iterator[tuple[str, Path, Any]]:
    """Yield each entry in a service's `volumes` or `tmpfs` that has the given mount point.

    Each item has the entry's compose file, its path of keys, and its parsed value.
    """
    path = ("services", service, key)
    for file, value in stack.list_values(path).items():
        is_list = isinstance(value, list)
        for index, entry in enumerate(value if is_list else [value]):
            if isinstance(entry, dict):
                targets = [str(entry.get("target"))]
            else:  # a source such as ${DATA:-./data} has colons of its own
                parts = str(entry).split(":")
                targets = parts[:1] if key == "tmpfs" else parts[1:] or parts
            if point in (target.rstrip("/") for target in targets):
                yield file, (*path, index) if is_list else path, entry


# -- dependencies ----------------------------------------------------------------------------------


def _add_dependency(stack: Stack, dependency: Dependency) -> Stack:
    service, needed = dependency.service, dependency.needed
    home, path = stack.find_home(service, "depends_on"), ("services", service, "depends_on")
    stack.refuse_tags((*path, needed))
    if service in _list_needed(stack, needed):
        raise PatchError(f"{needed} depends on {service}")
    if dependency.condition == _HEALTHY and not stack.get(("services", needed, "healthcheck")):
        raise PatchError(f"{needed} needs a `healthcheck` first")

    def edit(document: Document) -> Document:
        if isinstance(names := document.get(path), list):
            if document.is_inherited(path):
                raise PatchError(SHARED)
            document = document.set(path, {name: {"condition": _STARTED} for name in names})
        condition = (*path, needed, "condition")
        if dependency.condition != _STARTED or document.get(condition) is None:
            document = document.set(condition, dependency.condition)
        if dependency.restarts:
            document = document.set((*path, needed, "restart"), value=True)
        return document

    with_entry = [file for file, names in stack.list_values(path).items() if needed in names]
    return stack.edit(with_entry[-1] if with_entry else home, edit)


def _list_needed(stack: Stack, service: str) -> list[str]:
    """Return a service and all services that it needs through `depends_on`, also indirectly."""
    names = [service]
    for name in names:
        for needed in stack.list_values(("services", name, "depends_on")).values():
            names += [other for other in needed if other not in names]
    return names
