"""Find containers that may start before the one whose namespace they share. No I/O.

After a boot, the engine starts all containers at once, and does not repeat a start that has failed.
Docker 29 waits for the owner of a network (moby/moby 50327). No version waits for any other owner.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import is_older
from straybit.backends.containers.namespaces import is_owner_in
from straybit.causes import starts
from straybit.causes.records import Cause

WAITS_FOR_NETWORK_SINCE = "29.0"
_NETWORK = "network_mode"


@dataclass(frozen=True, kw_only=True)
class EarlyGuest:
    """A container that shares another's namespace, and that Docker may start before that one.

    `owner` is the other container, and `key` the compose key that names it, such as `pid`.
    """

    name: str
    key: str
    owner: str

    def diagnose(self) -> Cause:
        """Return the cause to report for a container that stays down since it started too early.

        It started before the container whose namespace it shares.
        """
        return starts.starts_before_owner(
            service_of(self.name),
            service_of(self.owner),
            key=self.key,
            waiting_engine=WAITS_FOR_NETWORK_SINCE if self.key == _NETWORK else "",
        )


def find_early_guests(
    containers: Mapping[str, ContainerDetails], engine_version: str
) -> Iterator[EarlyGuest]:
    """Yield the containers that Docker may start before the one whose namespace they share.

    That depends on the version of the engine.
    """
    waits_for_network = not is_older(engine_version, WAITS_FOR_NETWORK_SINCE)
    for name, guest in containers.items():
        config = guest.host_config
        modes = {"pid": config.pid_mode, "ipc": config.ipc_mode, _NETWORK: config.network_mode}
        awaited = config.network_mode if waits_for_network else None
        for key, mode in modes.items():
            if mode != awaited:
                owners = (one for one, details in containers.items() if is_owner_in(mode, details))
                yield from (EarlyGuest(name=name, key=key, owner=owner) for owner in owners)
