"""The harness, and the names that tests use.

straybit is a fault-injection chaos harness for pytest: it damages a cluster, or a sealed copy of
your compose application, and reports what was lost and what did not recover.

The core is `chaos`, and the systems under test are in `targets`.
The entry points are `pytest_plugin` and `cli`.
`straybit_faults` has the proxy and the protocols, and `straybit_nodes` the model of S3.

`straybit test` imports this package before pytest does, hence PYTEST_DONT_REWRITE.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from straybit.exports import MODULE_OF

if TYPE_CHECKING:
    from straybit.chaos.cluster import Cluster
    from straybit.chaos.errors import CommandError, InvalidTrial, TrialFailed
    from straybit.chaos.faults.application import OrderlyReboot, Reboot, Update
    from straybit.chaos.faults.bit_rot import BitRot
    from straybit.chaos.faults.disaster import Disaster
    from straybit.chaos.faults.down_and_up import DownAndUp
    from straybit.chaos.faults.empty_disk import EmptyDisk
    from straybit.chaos.faults.faulty_balancer import FaultyBalancer
    from straybit.chaos.faults.flips import BitFlip, Toxic
    from straybit.chaos.faults.host_faults import (
        FullDisk,
        Kill,
        Pause,
        Restart,
        SlowDisk,
        WrongClock,
    )
    from straybit.chaos.faults.membership import Join, Retire
    from straybit.chaos.faults.packet_loss import PacketLoss
    from straybit.chaos.faults.partition import Isolate, Partition
    from straybit.chaos.faults.plan import Step
    from straybit.chaos.faults.power_loss import PowerLoss
    from straybit.chaos.faults.provoke import Provoke
    from straybit.chaos.faults.rolling_restart import RollingRestart
    from straybit.chaos.faults.split import OneWayCut, Split
    from straybit.chaos.storm.trial import StormTrial
    from straybit.chaos.storm.value import Storm
    from straybit.chaos.trial.trial import Trial
    from straybit.chaos.workload.connections.broker_client import BrokerClient
    from straybit.chaos.workload.connections.client import Client
    from straybit.chaos.workload.connections.connection import RefusedError
    from straybit.outcome import DANGEROUS, Outcome
    from straybit.search.campaign.reference.player import stepped
    from straybit.search.scenarios.run import Run
    from straybit.search.scenarios.scenario import scenario
    from straybit.targets.compose.target import Compose
    from straybit_faults.flip import Flip

__all__ = [
    "DANGEROUS",
    "BitFlip",
    "BitRot",
    "BrokerClient",
    "Client",
    "Cluster",
    "CommandError",
    "Compose",
    "Disaster",
    "DownAndUp",
    "EmptyDisk",
    "FaultyBalancer",
    "Flip",
    "FullDisk",
    "InvalidTrial",
    "Isolate",
    "Join",
    "Kill",
    "OneWayCut",
    "OrderlyReboot",
    "Outcome",
    "PacketLoss",
    "Partition",
    "Pause",
    "PowerLoss",
    "Provoke",
    "Reboot",
    "RefusedError",
    "Restart",
    "Retire",
    "RollingRestart",
    "Run",
    "SlowDisk",
    "Split",
    "Step",
    "Storm",
    "StormTrial",
    "Toxic",
    "Trial",
    "TrialFailed",
    "Update",
    "WrongClock",
    "scenario",
    "stepped",
]


def __getattr__(name: str) -> object:
    """Import names lazily, because the plugin imports this package in every pytest run."""
    from importlib import import_module  # noqa: PLC0415 - see the docstring

    if name not in MODULE_OF:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    return getattr(import_module(MODULE_OF[name]), name)
