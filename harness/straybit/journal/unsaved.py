"""What a user's containers would lose if the next `up` replaced them."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

import msgspec
from msgspec.structs import replace

DISPOSABLE = re.compile(
    r"^/(dev|run|var/run|var/cache)(/|$)"  # the file system standard lets these be emptied
    r"|/(__pycache__|hsperfdata_|docker-init|\.s\.PGSQL\.)"  # bytecode, the JVM, `init`, a socket
    r"|[^/]\.(pid|sock)$"
)
"""Matches the paths that are not worth saving. `grep -E` must understand it, too."""


class UnsavedPath(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A folder or a file that a `container` of the user keeps outside all volumes."""

    service: str
    container: str
    path: str
    may_vanish: bool = False
    """Whether a clean stop may remove it, like the log of SQLite."""
    tar_image: str = ""
    """For a tmpfs, the container's image. Only its own `tar` can read the files."""


class UserContainer(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A container of the user, by the engine's `name`, with what it takes to replace it."""

    service: str
    name: str
    is_running: bool = True
    store: str = ""
    """The kind of the known store in it."""
    needed_host_name: str = ""
    """The host name under which it finds its data, unless a new container gets that anyway."""
    is_in_memory: bool = False
    """Whether its store loses all data at any stop."""
    refuses_copy: bool = False
    """Whether `docker cp` fails for it, since the path of a mount has an absolute link."""
    lenders: tuple[str, ...] = ()
    """The services whose namespaces it uses."""
    mounts: tuple[str, ...] = ()
    """Its mount points."""


class PendingUpdate(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What the next `up` does to a `service`, in a `phrase` such as `gives web another user`."""

    service: str
    phrase: str
    undoing_image: str = ""
    """The present image, if the name of the image is all that changes."""


class UnsavedData(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The `paths` to carry over to new containers, and a sentence for each other precaution."""

    paths: tuple[UnsavedPath, ...] = ()
    precautions: tuple[str, ...] = ()
    with_profile: tuple[str, ...] = ()
    """The running services that a plain `up` would not start."""
    compose_options: tuple[str, ...] = ()
    """What `docker compose` needs to find the user's project."""
    containers: tuple[UserContainer, ...] = ()
    pending: tuple[PendingUpdate, ...] | None = None
    """The user's own changes that no `up` has applied yet. None means that they are unknown."""
    is_unread: bool = False
    """Whether the engine has failed to list the containers, or their files."""

    def containers_of(self, service: str) -> list[UserContainer]:
        """Return the replicas of a service."""
        return [one for one in self.containers if one.service == service]

    def elsewhere(self, *, compose_options: Sequence[str], names: Mapping[str, str]) -> UnsavedData:
        """Return the same for a copy. Containers that lack one of the `names` there are dropped."""
        paths = (one for one in self.paths if one.container in names)
        containers = (one for one in self.containers if one.name in names)
        return replace(
            self,
            compose_options=tuple(compose_options),
            paths=tuple(replace(one, container=names[one.container]) for one in paths),
            containers=tuple(replace(one, name=names[one.name]) for one in containers),
        )
