"""An update of one service of a copy, which gives it a new container at another address."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import closing, suppress
from functools import partial
from ipaddress import IPv4Address

from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.causes.records import Cause
from straybit.causes.starts import calls_old_address
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.maintenance import ApplicationChange
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.callers.ports import listening_ports
from straybit.targets.compose.containers.compose_commands import ComposeCommands
from straybit.targets.compose.copying.gate import start_gate_agent
from straybit.targets.compose.copying.model import fixed_addresses
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit.targets.compose.maintenance.forced_stops import Stop
from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.flip import FlipIdError
from straybit_faults.gate.protocol import ListCallers, NoteCallers

MAX_PLACEHOLDERS = 16
"""The most placeholder containers that occupy addresses in each network.

The engine gives out the lowest free address, which need not be the old one.
"""
RECENT_CALL_S = 15.0
"""How recently a service must have called the old address to count as still using it."""


class ServiceUpdate(ApplicationChange):
    """An update of one service, which gives it a new container at another IP address.

    Raises FlipIdError for a name that is not a running service.
    """

    def __init__(self, system: ComposeSystem, service: str, fault: str) -> None:
        self._copy = system.require_copy(fault)
        self._system = system
        self._host = host = system.backend
        self._services = host.services
        self._explaining = partial(explaining, fault)
        self._compose = ComposeCommands(
            system.backend.services, self._copy, guardian=system.disks.guardian, with_jobs=False
        )
        if not isinstance(service, str) or service != service_of(service):
            raise FlipIdError(f"{fault} takes the name of one service, with all its replicas")
        self._service = service
        self._names = host.containers_of(service)
        self.nodes = tuple(map(host.node_of, self._names))
        self._old: dict[str, set[IPv4Address]] = {}
        self._new: set[IPv4Address] = set()
        self._placeholders: list[AgentProcess] = []
        self._stops: list[Stop] = []
        self._started_at = 0.0

    @override
    def prepare(self) -> None:
        self._system.disks.prepare_new_containers()

    @override
    def stop(self) -> None:
        services = self._services
        with self._explaining():
            self._old = self._find_addresses()
            ports = listening_ports(services, self._names[0])
            self._compose.relabel(self._names)
            with self._compose.stopping(self._names):
                self._compose.create()
            self._stops = [Stop.of(services, one, self._host.node_of(one)) for one in self._names]
            for network, addresses in self._old.items():
                self._occupy(network, max(addresses), ports)

    def _find_addresses(self) -> dict[str, set[IPv4Address]]:
        """Return a service's IP addresses by network, except those that the compose file fixes."""
        fixed = set(fixed_addresses(self._copy.model["services"]))
        by_network: dict[str, set[IPv4Address]] = {}
        for name in self._names:
            for network, place in self._services.inspect(name).network_settings.networks.items():
                if place.ipv4_address and place.ipv4_address not in fixed:
                    by_network.setdefault(network, set()).add(IPv4Address(place.ipv4_address))
        return by_network

    def _occupy(self, network: str, highest: IPv4Address, ports: Collection[int]) -> None:
        disks = self._system.disks
        for _ in range(MAX_PLACEHOLDERS):
            agent = start_gate_agent(disks.image, network, labels=disks.labels)
            self._placeholders.append(disks.agents.enter_context(closing(agent)))
            agent.do(NoteCallers(tuple(ports)))
            details = self._copy.engine.inspect(agent.name, "a placeholder has exited")
            if IPv4Address(details.network_settings.networks[network].ipv4_address) >= highest:
                return

    @override
    def start(self) -> str:
        self._started_at = LIVE.now()
        checking = self._host.callers.also_checking(self._find_stale_calls)
        self._system.disks.agents.enter_context(checking)  # for as long as the placeholders run
        with self._explaining():
            error = self._compose.up()
            self._new = set[IPv4Address]().union(*self._find_addresses().values())
        return error

    @property
    def _old_addresses(self) -> set[IPv4Address]:
        return set[IPv4Address]().union(*self._old.values())

    def _callers_of_new(self) -> set[str]:
        """Return the services that have connected to an updated service's new container.

        Raises BackendError.
        """
        proxies = self._services.proxies
        if not isinstance(proxies, Attachment):
            return set()
        links = [link for link, at in proxies.first_calls.items() if at >= self._started_at]
        return {link.caller for link in (*links, *proxies.direct()) if link.callee == self._service}

    def _callers_of_old(self, within_s: float) -> set[str]:
        """Return the services that recently called the old IP address of a replaced container."""
        called_by = set[str]()
        for agent in self._placeholders:
            with suppress(BackendError, VolumeRefusedError):  # a later fault may have ended it
                called_by.update(agent.ask(ListCallers(within_s), list[str]))
        names = self._services.names
        pairs = zip(self._services.engine_names(names), names, strict=True)
        return {service_of(name) for engine_name, name in pairs if engine_name in called_by}

    def _find_stale_calls(self, name: str) -> list[Problem]:
        caller = service_of(name)
        has_called_old = caller in self._callers_of_old(LIVE.now() - self._started_at)
        if not has_called_old or caller in self._callers_of_new():
            return []
        line = f"{name} has called {self._service} only at its old address"
        return [Problem(ProblemKind.FAILED_REQUEST, line, name)]

    def _note_silent_callers(self) -> None:
        service = self._service
        callers = {link.caller for link in self._host.callers.links if link.callee == service}
        callers.intersection_update(map(service_of, self._services.names))
        callers -= self._callers_of_old(LIVE.now() - self._started_at)
        for caller in sorted(callers - self._callers_of_new() - {service}):
            sentence = (
                f"Whether {caller} finds {service} after an update: it has not called it. "
                f"Add a page that makes it do so to callers.{caller}.get."
            )
            self._host.other_gaps[sentence] = None

    @override
    def describe_effect(self) -> str:
        if self._old:
            move = f"{self._service} got another address"
            with suppress(BackendError):
                self._note_silent_callers()
        else:
            move = f"{self._service} kept its address, which is fixed or that of another service"
        lines = [stop.describe() for stop in self._stops]
        if any(lines):
            self._host.edits.note()
        return "; ".join(filter(None, [*lines, move]))

    @override
    def explain_doubt(self) -> str:
        if self._new.isdisjoint(self._old_addresses):
            return ""
        return f"the engine gave {self._service} its old address again"

    @override
    def diagnose(self) -> Cause | None:
        return next(filter(None, map(Stop.diagnose, self._stops)), None)

    def find_obstacle(self) -> Cause | None:
        """Return the cause of a failed recovery if services call a replaced container's old IP."""
        callers = sorted(self._callers_of_old(RECENT_CALL_S))
        has_nginx = any(self._services.runs(caller, "nginx") for caller in callers)
        return calls_old_address(callers, self._service, has_nginx=has_nginx) if callers else None

    @override
    def quote_log(self) -> str:
        return self._host.logs.quote(self.nodes[0])
