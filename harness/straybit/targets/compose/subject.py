"""What `follow` and `disrupt` repeat: a test, with containers or with servers on this machine."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field

from straybit.capture.addresses import addresses_of, with_address
from straybit.capture.allowlist import HostAllowlist
from straybit.capture.proxy_links import ProxyProcess
from straybit.targets.compose.choice import ApplicationChoice
from straybit.targets.compose.hints import Hints
from straybit.targets.compose.traffic import TEST, ComposeTraffic
from straybit_faults.client import ProxyServer

_ADDRESS_SUFFIXES = ("url", "uri", "dsn", "host", "addr", "address")
"""Suffixes that are removed from a variable's name to derive the name of its server."""

_ANONYMOUS_VOLUME = re.compile("[0-9a-f]{64}")


@dataclass(frozen=True, kw_only=True)
class SubjectOptions:
    """The user's command `test`, and the options that say where its application is."""

    test: Sequence[str]
    application: ApplicationChoice = field(default_factory=ApplicationChoice)
    through: Sequence[str] = ()
    hints: Hints = field(default_factory=Hints)

    def subject_words(self) -> Iterator[str]:
        """Yield these options as words of a command line."""
        repeatable = {
            "--file": self.application.files,
            "--container": self.application.containers,
            "--label": self.application.labels,
            "--through": self.through,
            "--reset": _pairs(self.hints.reset),
            "--state": _pairs(self.hints.state),
            "--notices": _pairs(self.hints.notices),
            "--may-damage": self.hints.may_damage,
            "--may-restart": self.hints.may_restart,
        }
        for option, values in repeatable.items():
            for value in values:
                yield from (option, value)


def _pairs(by_service: dict[str, str]) -> list[str]:
    return [f"{service}={text}" for service, text in by_service.items()]


@dataclass(frozen=True)
class ProxiedServers:
    """Servers with these real `addresses`. With `environment`, a command uses their proxies."""

    traffic: ComposeTraffic
    addresses: Sequence[str]
    environment: Mapping[str, str]


@contextmanager
def servers_behind_proxy(
    variables: Sequence[str], allowlist: HostAllowlist
) -> Iterator[ProxiedServers]:
    """Put a proxy before the servers whose addresses are in `variables`. Raises ValueError."""
    servers = addresses_of(variables, os.environ)
    allowlist.require(host for host, _ in servers.values())
    addresses = dict.fromkeys(f"{host}:{port}" for host, port in servers.values())

    # If host and port are in separate variables, name the server after the host variable.
    names = {
        server: _server_name(variable)
        for variable, server in servers.items()
        if not os.environ[variable].isdecimal()
    }
    with closing(ProxyProcess()) as proxy:
        traffic = ComposeTraffic(ProxyServer(*proxy.address))
        proxied = {server: traffic.through(server, name) for server, name in names.items()}
        environment = {
            variable: with_address(os.environ[variable], proxied[server])
            for variable, server in servers.items()
        }
        yield ProxiedServers(traffic, tuple(addresses), environment)


def _server_name(variable: str) -> str:
    """Return `database` for `DATABASE_URL`, but never the name of the test."""
    name, _, suffix = variable.lower().rpartition("_")
    if suffix in _ADDRESS_SUFFIXES and name not in ("", TEST):
        return name
    return variable.lower()


def name_data(volumes_by_service: Mapping[str, Sequence[str]]) -> str:
    """Return the services and their named volumes, as words that can follow "the data of"."""
    words = ", ".join(sorted(volumes_by_service))
    volumes = {name for names in volumes_by_service.values() for name in names}
    named = sorted(name for name in volumes if not _ANONYMOUS_VOLUME.fullmatch(name))
    if named:
        noun = "volume" if len(named) == 1 else "volumes"
        words += f", and of the {noun} {', '.join(named)}"
    return words
