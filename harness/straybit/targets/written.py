"""The fixture `cluster` for a target that starts its own processes."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NoReturn

from straybit.backends.processes.host import ProcessHost
from straybit.chaos.faults.host_faults import StorageFault
from straybit.chaos.network import ProxyPerLink
from straybit.target import System
from straybit.targets.cluster import Overrides, TargetCluster, refuse_storage_fault


class WrittenCluster(TargetCluster):
    """A `System` that runs on `host`."""

    _HOW_TO_DECLARE_S3 = 'call backend.s3("client:SERVICE", keys=...) in the target\'s start'

    def __init__(self, system: System, host: ProcessHost, overrides: Overrides) -> None:
        super().__init__(
            system,
            overrides,
            machines=_ProcessMachines(host),
            network=ProxyPerLink(host.proxy, host.links),
            groups=host.groups,
            endpoints=host.s3_endpoints,
        )

    def _upload_links(self) -> Iterable[str]:
        wires = self._target_system.backend.links.wires()
        return [link for link, wire in wires.items() if wire == "http1"]


@dataclass(frozen=True)
class _ProcessMachines:
    """See `Machines`."""

    host: ProcessHost

    def names(self) -> list[str]:
        return self.host.service_names()

    def storage_control(self, fault: StorageFault) -> NoReturn:
        refuse_storage_fault(fault)

    def kill(self, name: str) -> None:
        self.host.kill(name)

    def stop(self, name: str) -> None:
        self.host.terminate(name)

    def start(self, name: str, *, wait: bool) -> None:
        self.host.start(name)  # it polls the target's `ready` more often than a probe runs

    def pause(self, name: str) -> None:
        self.host.pause(name)

    def unpause(self, name: str) -> None:
        self.host.unpause(name)
