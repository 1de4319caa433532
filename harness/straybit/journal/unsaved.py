"""What a user's containers would lose if the next `up` replaced them."""

from __future__ import annotations

import msgspec


class UnsavedPath(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A folder or a file that a `container` of the user keeps outside all volumes."""

    service: str
    container: str
    path: str
    may_vanish: bool = False
    """Whether a clean stop may remove it, like the log of SQLite."""
    tar_image: str = ""
    """For a tmpfs, the container's image. Only its own `tar` can read the files."""


class UnsavedData(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The `paths` to carry over to new containers, and a sentence for each other precaution."""

    paths: tuple[UnsavedPath, ...] = ()
    precautions: tuple[str, ...] = ()
    with_profile: tuple[str, ...] = ()
    """The running services that a plain `up` would not start."""
    compose_options: tuple[str, ...] = ()
    """What `docker compose` needs to find the user's project."""
