"""Containers that live in another container's namespaces. This module does no I/O.

Such a *guest* loses its network for good when the owner exits, because the owner's next start gets
new namespaces. A guest in the owner's process namespace is killed with it.
"""

from __future__ import annotations

from straybit.backends.containers.details import ContainerDetails

_SHARED = "container:"
_MIN_ID_LENGTH = 12


def namespace_owners(details: ContainerDetails) -> set[str]:
    """Return the names or ids of the containers whose namespaces a container uses."""
    config = details.host_config
    modes = (config.network_mode, config.pid_mode, config.ipc_mode)
    return {mode.removeprefix(_SHARED) for mode in modes if mode.startswith(_SHARED)}


def is_guest_of(guest: ContainerDetails, owner: ContainerDetails) -> bool:
    """Return whether one container uses a namespace of another."""
    return any(_refers_to(reference, owner) for reference in namespace_owners(guest))


def is_owner_in(mode: str, owner: ContainerDetails) -> bool:
    """Return whether the mode of one namespace, such as `pid_mode`, names a container."""
    return mode.startswith(_SHARED) and _refers_to(mode.removeprefix(_SHARED), owner)


def _refers_to(reference: str, owner: ContainerDetails) -> bool:
    is_id = len(reference) >= _MIN_ID_LENGTH and owner.id.startswith(reference)
    return is_id or reference.lstrip("/") == owner.name
