"""Decide which servers a check may use, since flipped writes can damage anything on them."""

from __future__ import annotations

import socket
from collections.abc import Iterable
from contextlib import closing, suppress
from datetime import UTC, datetime
from functools import cache
from ipaddress import ip_address

from straybit.backends.containers.details import parse_details


class HostAllowlist:
    """The hosts on which tests may be repeated with flips.

    These are this machine, containers that were started after this object was created,
    and the `hosts` that the user named.
    """

    def __init__(self, hosts: Iterable[str] = ()) -> None:
        self.since = datetime.now(UTC)
        self.hosts: set[str] = set()
        for host in hosts:
            self.hosts |= {host, *_resolve(host)}
        self.allows = cache(self._allows)

    def require(self, hosts: Iterable[str]) -> None:
        """Raise ValueError unless all these hosts are allowed."""
        for host in hosts:
            if not self.allows(host):
                raise ValueError(
                    f"flipped bits can damage any data on {host}; allow it with --may-damage {host}"
                )

    def _allows(self, host: str) -> bool:
        return is_loopback(host) or host in self.hosts or host in _containers(self.since)


def is_loopback(host: str) -> bool:
    """Return whether `host`, a name or an address, is a loopback address."""
    try:
        return host == "localhost" or ip_address(host).is_loopback
    except ValueError:
        return False


def _resolve(host: str) -> set[str]:
    try:
        entries = socket.getaddrinfo(host, None)
    except OSError:
        return set()
    return {str(address[0]) for *_, address in entries}


def _containers(since: datetime) -> set[str]:
    """Return the addresses of the containers that were started at `since` or later.

    The set is empty if no container engine is reachable.
    """
    import docker  # noqa: PLC0415 - only for servers beyond loopback
    from docker.errors import DockerException  # noqa: PLC0415 - as above

    addresses = set()
    with suppress(DockerException, OSError), closing(docker.from_env(timeout=5)) as client:
        for container in client.containers.list():
            details = parse_details(container.attrs)
            whole_seconds = details.state.started_at[:19]
            started = datetime.fromisoformat(whole_seconds).replace(tzinfo=UTC)
            if started >= since.replace(microsecond=0):
                networks = details.network_settings.networks.values()
                addresses |= {network.ipv4_address for network in networks}
    return addresses
