"""Run services as processes on loopback, started by one fork server. Needs only Python."""

from __future__ import annotations

import secrets
from functools import partial
from pathlib import Path

from straybit.backends import clean_up_on_error
from straybit.backends.processes.fork_server import LazyForkServer
from straybit.backends.processes.host import ProcessHost
from straybit.backends.processes.processes import HOST
from straybit.targets.reference.backends import ClusterBackend
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.control import Control
from straybit.targets.reference.readiness import make_ready, resume_restarted
from straybit.targets.reference.wiring import assign_ports, configs, ports_needed

RESTART_TIMEOUT_S = 10.0
"""Time limit for a restarted node to answer on its control port."""
PROGRAMS = ["straybit.backends.processes.programs", "straybit.targets.reference.programs"]


class ProcessBackend(ClusterBackend):
    """Runs the services of all clusters as children of one fork server.

    The fork server starts with the first cluster.
    If this process dies, even by SIGKILL, the fork server stops every service.
    """

    name = "process"

    def __init__(self) -> None:
        super().__init__()
        self._fork_server = LazyForkServer(PROGRAMS)

    def _launch(self, spec: Spec, folder: Path | None) -> ReferenceCluster:
        host = ProcessHost(
            self._fork_server.get(), folder, ports=1 + ports_needed(spec.topology), keep=spec.keep
        )
        wiring = assign_ports(spec.topology, host.ports[1:])  # the first port is the proxy's API
        token = secrets.token_hex(16)
        controls = {
            name: Control(name, (HOST, ports.control), token)
            for name, ports in wiring.services.items()
        }
        cluster = ReferenceCluster(
            spec,
            host.home,
            backend=self.name,
            services=host,
            controls=controls,
            proxy=host.proxy,
            endpoints=wiring.endpoints(),
        )
        host.on_exit = cluster.observers.exited
        with clean_up_on_error(cluster.close):
            host.proxy.populate(wiring.proxies())
            node_configs = configs(spec, wiring, token=token, data=host.data, logs=host.logs)
            for name, config in node_configs.items():
                Path(config.data_dir).mkdir(parents=True, exist_ok=True)
                resume = partial(resume_restarted, controls[name], host, budget_s=RESTART_TIMEOUT_S)
                host.fork(name, f"{PROGRAMS[-1]}:node", config, ready=resume)
            make_ready(cluster, host, budget_s=self.start_s)
        return cluster

    def _release(self) -> None:
        self._fork_server.close()
