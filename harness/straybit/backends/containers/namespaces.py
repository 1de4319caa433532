"""Containers that live in another container's namespaces. This module does no I/O.

Such a *guest* loses its network for good when the owner exits, because the owner's next start gets
new namespaces. A guest in the owner's process namespace is killed with it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

_MODES = ("NetworkMode", "PidMode", "IpcMode")
_SHARED = "container:"
_MIN_ID_LENGTH = 12


def namespace_owners(details: Mapping[str, Any]) -> set[str]:
    """Return the names or ids of the containers whose namespaces a container uses."""
    modes = (details["HostConfig"].get(key) or "" for key in _MODES)
    return {mode.removeprefix(_SHARED) for mode in modes if mode.startswith(_SHARED)}


def is_guest_of(guest: Mapping[str, Any], owner: Mapping[str, Any]) -> bool:
    """Return whether one container uses a namespace of another."""
    for reference in namespace_owners(guest):
        is_id = len(reference) >= _MIN_ID_LENGTH and owner["Id"].startswith(reference)
        if is_id or reference.lstrip("/") == owner["Name"].lstrip("/"):
            return True
    return False
