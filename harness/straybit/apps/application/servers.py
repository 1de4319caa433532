"""Put a proxy before the servers that `--through` names."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field

from straybit.engine.capture.addresses import addresses_of, with_address
from straybit.engine.capture.advertised import refuse_detours
from straybit.engine.capture.allowlist import HostAllowlist
from straybit.engine.capture.messages import Capture
from straybit.engine.capture.proxy_links import ProxyProcess
from straybit.target import Address
from straybit.targets.compose.network.traffic import TEST, ComposeTraffic
from straybit_faults.client import ProxyServer

_ADDRESS_SUFFIXES = ("url", "uri", "dsn", "host", "addr", "address")
"""Suffixes that are removed from a variable's name to derive the name of its server."""


@dataclass(frozen=True)
class ThroughServer:
    """A server with its real address. `name` is its name in links and reports.

    `setting` is the original value of `variable`, often a URL. It may contain a password.
    """

    name: str
    address: Address
    variable: str
    setting: str = field(repr=False)


@dataclass(frozen=True)
class ProxiedServers:
    """Servers behind a proxy. With `environment`, a command uses the proxy."""

    traffic: ComposeTraffic
    servers: Sequence[ThroughServer]
    environment: Mapping[str, str] = field(repr=False)


class _ThroughTraffic(ComposeTraffic):
    """The traffic of clients that only reach the proxy because they were given its address."""

    def exchange(self) -> Capture:
        """See ComposeTraffic. Raises ValueError if a server sends its clients elsewhere."""
        capture = super().exchange()
        refuse_detours(capture.messages)
        return capture


@contextmanager
def servers_behind_proxy(
    variables: Sequence[str], allowlist: HostAllowlist
) -> Iterator[ProxiedServers]:
    """Put a proxy before the servers whose addresses are in `variables`. Raises ValueError."""
    addresses = addresses_of(variables, os.environ)
    allowlist.require(host for host, _ in addresses.values())

    servers: dict[Address, ThroughServer] = {}
    for variable, address in addresses.items():
        setting = os.environ[variable]
        # If host and port are in separate variables, name the server after the host variable.
        if not setting.isdecimal():
            servers[address] = ThroughServer(_server_name(variable), address, variable, setting)

    with closing(ProxyProcess()) as proxy:
        traffic = _ThroughTraffic(ProxyServer(*proxy.address))
        proxied = {address: traffic.through(address, servers[address].name) for address in servers}
        environment = {
            variable: with_address(os.environ[variable], proxied[address])
            for variable, address in addresses.items()
        }
        yield ProxiedServers(traffic, tuple(servers.values()), environment)


def _server_name(variable: str) -> str:
    """Return `database` for `DATABASE_URL`, but never the name of the test."""
    name, _, suffix = variable.lower().rpartition("_")
    if suffix in _ADDRESS_SUFFIXES and name not in ("", TEST):
        return name
    return variable.lower()
