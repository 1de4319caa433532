"""Flip one bit in transit, and report who noticed, how far it spread and how long recovery took."""

from __future__ import annotations

from typing import TYPE_CHECKING

from straybit.compat.modules import install

if TYPE_CHECKING:
    from straybit.campaign.reference.player import stepped
    from straybit.chaos.cluster import Cluster
    from straybit.chaos.faulty_balancer import FaultyBalancer
    from straybit.chaos.host_faults import (
        BitRot,
        FullDisk,
        Kill,
        Pause,
        Restart,
        SlowDisk,
        WrongClock,
    )
    from straybit.chaos.packet_loss import PacketLoss
    from straybit.chaos.partition import Isolate, Partition
    from straybit.chaos.provoke import Provoke
    from straybit.outcome import DANGEROUS, Outcome
    from straybit.scenarios.run import Run
    from straybit.scenarios.scenario import scenario
    from straybit.targets.compose.target import Compose
    from straybit.trial.errors import InvalidTrial, TrialFailed
    from straybit.trial.flips import BitFlip, Toxic
    from straybit.trial.trial import Trial
    from straybit.workload.stores import Client
    from straybit_faults.flip import Flip

__all__ = [
    "DANGEROUS",
    "BitFlip",
    "BitRot",
    "Client",
    "Cluster",
    "Compose",
    "FaultyBalancer",
    "Flip",
    "FullDisk",
    "InvalidTrial",
    "Isolate",
    "Kill",
    "Outcome",
    "PacketLoss",
    "Partition",
    "Pause",
    "Provoke",
    "Restart",
    "Run",
    "SlowDisk",
    "Toxic",
    "Trial",
    "TrialFailed",
    "WrongClock",
    "scenario",
    "stepped",
]

_MODULE_OF = {
    "DANGEROUS": "straybit.outcome",
    "BitFlip": "straybit.trial.flips",
    "Client": "straybit.workload.stores",
    "Cluster": "straybit.chaos.cluster",
    "Compose": "straybit.targets.compose.target",
    "FaultyBalancer": "straybit.chaos.faulty_balancer",
    "Flip": "straybit_faults.flip",
    "InvalidTrial": "straybit.trial.errors",
    "Isolate": "straybit.chaos.partition",
    "Outcome": "straybit.outcome",
    "PacketLoss": "straybit.chaos.packet_loss",
    "Partition": "straybit.chaos.partition",
    "Provoke": "straybit.chaos.provoke",
    "Run": "straybit.scenarios.run",
    "Toxic": "straybit.trial.flips",
    "Trial": "straybit.trial.trial",
    "TrialFailed": "straybit.trial.errors",
    "scenario": "straybit.scenarios.scenario",
    "stepped": "straybit.campaign.reference.player",
} | dict.fromkeys(
    ("BitRot", "FullDisk", "Kill", "Pause", "Restart", "SlowDisk", "WrongClock"),
    "straybit.chaos.host_faults",
)


install()


def __getattr__(name: str) -> object:
    """Import names lazily, because the plugin imports this package in every pytest run."""
    from importlib import import_module  # noqa: PLC0415 - see the docstring

    if name not in _MODULE_OF:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(_MODULE_OF[name]), name)
