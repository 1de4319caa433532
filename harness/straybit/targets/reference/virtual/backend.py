"""Run the node programs in this process, on virtual time.

Nothing is forked, and two runs with the same seed are identical.
"""

from __future__ import annotations

import gc
from functools import partial
from pathlib import Path

import msgspec

from straybit.backends import BackendError, clean_up_on_error
from straybit.backends.folders import cluster_folder, data_folder
from straybit.backends.virtual.network import FAIR, Noise, VirtualNetwork
from straybit.targets.reference.backends import ClusterBackend
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.readiness import resume_all
from straybit.targets.reference.virtual.clock import SimClock
from straybit.targets.reference.virtual.services import SimControl, SimServices
from straybit.targets.reference.wiring import assign_ports, configs, ports_needed

AGREEMENT_TIMEOUT_S = 30.0
"""Time limit, in virtual seconds, until all views list all members."""
FIRST_PORT = 10_000
"""The first port; simulated ports exist only in memory, so all are free."""
TOKEN = "sim"
GC_THRESHOLD = 50_000
"""Number of allocations between two garbage collections.

With Python's default of 700, requests in flight are scanned again and again.
"""
DEFAULT_GC_THRESHOLD = gc.get_threshold()
"""The threshold to restore. It is read at import time, before any backend has changed it."""


class SimBackend(ClusterBackend):
    """Runs one simulated cluster at a time. Virtual time continues from one to the next.

    `agree_s` is the timeout, in virtual seconds, for a new cluster's views to list all members.
    """

    name = "sim"
    clock: SimClock

    def __init__(self, noise: Noise = FAIR, *, agree_s: float = AGREEMENT_TIMEOUT_S) -> None:
        super().__init__()
        self.clock = SimClock()
        self._noise = noise
        self._agree_s = agree_s

    def _launch(self, spec: Spec, folder: Path | None) -> ReferenceCluster:
        if any(not cluster.closed for cluster in self._clusters):
            raise BackendError("a simulated cluster is already running; close it first")
        gc.freeze()  # otherwise, scanning imported modules for garbage takes a tenth of the time
        gc.set_threshold(GC_THRESHOLD)
        home = cluster_folder(folder)
        data = data_folder(home, keep=spec.keep)
        ports = range(FIRST_PORT, FIRST_PORT + ports_needed(spec.topology))
        wiring = assign_ports(spec.topology, ports)
        tasks = self.clock.tasks
        network = VirtualNetwork(tasks.loop, wiring.routes(), self._noise, seed=spec.seed)
        tasks.loop.network = network

        # Turn signature checks off, because boto3 signs with the real date, not the virtual one.
        spec_without_keys = msgspec.structs.replace(spec, keys=("", ""))
        services = SimServices(
            network,
            tasks,
            configs=configs(spec_without_keys, wiring, token=TOKEN, data=data, logs=home / "logs"),
            temporary=[data] if folder is not None else [home, data],
        )
        cluster = ReferenceCluster(
            spec,
            home,
            backend=self.name,
            services=services,
            controls={name: SimControl(name, services) for name in wiring.services},
            proxy=network.proxies,
            endpoints=wiring.endpoints(),
            clock=self.clock,
        )
        if spec.topology.storage:
            from straybit.targets.reference.virtual.s3_transport import send_request  # noqa: PLC0415 - botocore is slow to import

            cluster.s3_network = partial(send_request, tasks, spec.rules.deadline_s)
        with clean_up_on_error(cluster.close):
            for service in spec.topology.services():
                services.boot(service.name)
            resume_all(cluster, budget_s=self._agree_s)
        return cluster

    def _release(self) -> None:
        gc.set_threshold(*DEFAULT_GC_THRESHOLD)
        gc.unfreeze()
