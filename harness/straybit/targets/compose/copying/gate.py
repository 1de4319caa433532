"""The networks of a sealed copy, and the containers at their border."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from functools import partial
from ipaddress import IPv4Network

from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.guardian import DockerCall, Guardian
from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers.creation import connect
from straybit.targets.compose.copying.model import Seal
from straybit.targets.compose.description.reach import AllowedHost
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit_faults.gate import protocol
from straybit_faults.gate.protocol import Lookup

_WITHOUT_HOST = "com.docker.network.bridge.inhibit_ipv4"
"""The network option with which the engine's host has no address in the network."""
_SEALED = ("--internal", "--ipv6=false", f"--opt={_WITHOUT_HOST}=true")
_CONFINEMENT = (
    "--read-only",
    "--log-driver=none",
    "--security-opt=no-new-privileges",
    "--cap-drop=ALL",
    "--sysctl=net.ipv4.ip_forward=0",
    "--sysctl=net.ipv4.ip_unprivileged_port_start=0",
)
_FOR_VISITOR = (
    f"--tmpfs={protocol.HOME}:exec,mode=1777,size=256m",
    f"--workdir={protocol.HOME}",
    f"--env=HOME={protocol.HOME}",
    f"--env=PATH=/usr/local/bin:/usr/bin:/bin:{protocol.HOME}",
    # The user's client of docker may give every container a proxy, which a copy cannot reach.
    "--env=no_proxy=*",
    "--env=NO_PROXY=*",
)
_DYNAMIC_SHARE_BITS = 2
"""The size of the range for dynamic addresses, as extra bits of the prefix.

Where services have fixed addresses, all other containers take theirs from the last quarter.
"""


class Gate:
    """The networks of a sealed copy, and the container through which straybit reaches them.

    That container, the gate, is also the visitor, in which the user's commands can run. Call `open`
    first. `guardian` must remove everything that has these `labels`. Methods raise EngineError.
    """

    _agent: AgentProcess

    def __init__(
        self, engine: Engine, guardian: Guardian, *, image: str, labels: Mapping[str, str]
    ) -> None:
        self._engine = engine
        self._guardian = guardian
        self._image = image
        self._labels = labels
        self._networks: dict[str, str] = {}
        self._agents = ExitStack()
        self.id = ""

    def open(self, keys: Sequence[str], *, fixed: Mapping[str, str]) -> Seal:
        """Create a copy's isolated networks, and start straybit's gateway container in them.

        `keys` are the names of the networks in the compose file. `fixed` has the original's subnet
        for each network with fixed IP addresses. Such a network gets that subnet, or a substitute.
        """
        subnets = {}
        for key in keys:
            name = self._networks[key] = f"straybit-copy-{secrets.token_hex(4)}"
            if key in fixed:
                subnets[fixed[key]] = self._create_with_range(name, fixed[key])
            else:
                self._create(name, *_SEALED)
            self._require_sealed(name)
        first, *others = self._networks.values()
        # It must not ask the host's name server for the name of a caller that has gone.
        self._agent = self._start_agent(first, "--dns=127.0.0.1", *_FOR_VISITOR)
        self._agent.do(protocol.ServeNames())
        self._connect(self._agent, others)
        details = self._engine.inspect(self._agent.name, "the copy has no gate")
        self.id = details.id
        places = details.network_settings.networks
        gates = {key: places[name].ipv4_address for key, name in self._networks.items()}
        return Seal(networks=self._networks, gates=gates, subnets=subnets, labels=self._labels)

    def _create(self, name: str, *options: str) -> None:
        labels = [f"--label={key}={value}" for key, value in self._labels.items()]
        self._guardian.do(DockerCall(("network", "create", *labels, *options, name)))

    def _require_sealed(self, name: str) -> None:
        """Raise EngineError unless a network is internal, and has no address for the host.

        Podman drops an option that it does not know, and creates the network anyway.
        """
        reply = self._engine.ask(lambda api: api.inspect_network(name), "the copy has no network")
        options = reply.get("Options") or {}
        if not (reply.get("Internal") and options.get(_WITHOUT_HOST) == "true"):
            raise EngineError(
                "This engine cannot seal a copy: it has not made an internal network with the "
                f"option {_WITHOUT_HOST}, so the copy could reach your machine and your own "
                "application. Use Docker Engine."
            )

    def _create_with_range(self, name: str, old: str) -> str:
        """Create a Docker network with the original's subnet if that is free, or else another.

        Return the subnet. Docker only allows fixed IP addresses in a subnet that was given
        explicitly.
        """
        with suppress(EngineError):
            self._create(name, *_SEALED, *_range_options(old))
            return old
        self._create(name, *_SEALED)
        reply = self._engine.ask(lambda api: api.inspect_network(name), "the copy has no network")
        free = IPv4Network(reply["IPAM"]["Config"][0]["Subnet"])
        # A rule for the old range, as in pg_hba.conf, must cover all of the new one.
        subnet = str(next(free.subnets(new_prefix=max(free.prefixlen, IPv4Network(old).prefixlen))))
        self._guardian.do(DockerCall(("network", "rm", name)))
        self._create(name, *_SEALED, *_range_options(subnet))
        return subnet

    def _start_agent(self, network: str, *options: str) -> AgentProcess:
        agent = start_gate_agent(self._image, network, *options, labels=self._labels)
        return self._agents.enter_context(closing(agent))

    def _connect(self, agent: AgentProcess, networks: Collection[str], *aliases: str) -> None:
        places = {network: {"Aliases": list(aliases)} for network in networks}
        self._engine.ask(partial(connect, agent.name, places), "the copy has no gate")

    def allow(self, hosts: Collection[AllowedHost], addresses: Mapping[str, str]) -> None:
        """Let a sealed copy reach the given outside hosts, each through a relay container.

        `addresses` are the IP addresses from compose's `extra_hosts`. Raises TargetError.
        """
        if not hosts:
            return
        outside = f"straybit-relays-{secrets.token_hex(4)}"
        self._create(outside)
        for host in hosts:
            address = addresses.get(host.name)
            options = [f"--add-host={host.name}:{address}"] if address else []
            relay = self._start_agent(outside, *options)
            try:
                relay.do(protocol.Relay(host.name, host.ports))
            except VolumeRefusedError as error:
                raise TargetError(f"`may_call` names {host.name}, but {error}.") from None
            self._connect(relay, self._networks.values(), host.name)

    def equip_visitor(self, requests: Iterable[protocol.Forward | protocol.StoreFile]) -> None:
        """Set up port forwarding in the visitor's container, and copy the user's files into it."""
        for request in requests:
            self._agent.do(request)

    def lookups(self) -> list[Lookup]:
        """Return the DNS lookups that have failed in the sealed copy; none after `close`."""
        if self._agent.is_running:
            with suppress(EngineError):
                return self._agent.ask(protocol.ListLookups(), list[Lookup])
        return []

    def is_listening(self, address: str, ports: Collection[int]) -> bool:
        """Return whether a container accepts a TCP connection on any of the given ports."""
        return self._agent.ask(protocol.Knock(address, tuple(ports)), bool)

    def close(self) -> None:
        """Stop the helper containers that connect a sealed copy to straybit and outside hosts."""
        self._agents.close()


def start_gate_agent(
    image: str, network: str, *options: str, labels: Mapping[str, str]
) -> AgentProcess:
    """Start a helper container that serves DNS and forwards connections for a sealed copy.

    Its requests are defined in the module `protocol`. `options` are passed to `docker run`.
    """
    program = ["--entrypoint=python3", image, "-P", "-m", "straybit_faults.gate.agent"]
    return AgentProcess([f"--network={network}", *_CONFINEMENT, *options, *program], labels)


def _range_options(subnet: str) -> list[str]:
    *_, dynamic = IPv4Network(subnet).subnets(prefixlen_diff=_DYNAMIC_SHARE_BITS)
    return [f"--subnet={subnet}", f"--ip-range={dynamic}"]
