"""The arguments and attributes that `Cluster`, `Trial` and `TrialHistory` had in earlier versions.

They are attached to today's classes, because a subclass would not do:
what the fixtures return must have them too, and must be an instance of `straybit.Cluster`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, wraps
from typing import Any

from straybit.backends.clock import LIVE
from straybit.chaos.cluster import Cluster
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.site import Site
from straybit.chaos.trial.trial import Trial
from straybit.compat.histories import as_released
from straybit.compat.machines import OneByOneMachines
from straybit.compat.own_traffic import today
from straybit.target import System

Init = Callable[..., None]


@cache
def attach() -> None:
    """Extend the classes. Only the first call has an effect."""
    Cluster.__init__ = _accept_parts(Cluster.__init__)  # type: ignore[method-assign]
    Trial.__init__ = _accept_cluster(Trial.__init__)  # type: ignore[method-assign]
    # 0.6: these are now derived from the log.
    TrialHistory.data = property(lambda history: as_released(history).data)  # type: ignore[attr-defined]
    TrialHistory.operations = property(lambda history: as_released(history).operations)  # type: ignore[attr-defined]


def _accept_parts(init: Init) -> Init:
    """0.5: `Cluster(machines, network, groups=, clock=)` instead of a `Site`."""

    def create(
        cluster: Any, machines: Any, network: Any = None, *, groups: Any = None, clock: Any = None
    ) -> None:
        site = machines
        if network is not None:
            site = Site(
                OneByOneMachines(machines),
                network,
                groups or {},
                nodes=machines.names,
                clock=clock or LIVE,
            )
        init(cluster, site)

    return create


def _accept_cluster(init: Init) -> Init:
    """0.1: `Trial(cluster, *flips, traffic=None, steady=None)` instead of a `System`.

    0.7: `is_mixed=True` instead of `workload="mixed"`.
    """

    @wraps(init)
    def create(
        trial: Any,
        system: Any,
        *flips: Any,
        traffic: Any = None,
        steady: Any = None,
        is_mixed: bool = False,
        **options: Any,
    ) -> None:
        if is_mixed:
            options["workload"] = "mixed"
        if not isinstance(system, System):
            system = _system_of(system, traffic, steady)
        init(trial, system, *flips, **options)

    return create


def _system_of(cluster: Any, traffic: Any, steady: Any) -> Any:
    """Return the cluster's system, or a copy with the given `traffic` and `steady` probe."""
    default = cluster.system
    if traffic is None and steady is None:
        return default
    variant = type(default)(cluster, traffic=today(traffic), steady=steady)
    variant.trials = default.trials
    return variant
