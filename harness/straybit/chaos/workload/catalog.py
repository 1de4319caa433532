"""The workloads that exist. A trial opens them in this order, and reads them back in it."""

from __future__ import annotations

from straybit.chaos.workload.messages.workload import Messages
from straybit.chaos.workload.mixed.workload import HotKeys
from straybit.chaos.workload.once.workload import WriteOnce
from straybit.chaos.workload.protocol import Workload

WorkloadType = type[Workload]

WORKLOADS: tuple[WorkloadType, ...] = (WriteOnce, HotKeys, Messages)
BY_NAME = {workload.name: workload for workload in WORKLOADS if workload.name}
"""Those that a test has to ask for."""
