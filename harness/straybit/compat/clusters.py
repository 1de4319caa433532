"""Earlier methods of the reference cluster and of a scenario's run,
and trials that take a cluster.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any, TypeVar

from straybit.target import System

T = TypeVar("T")

F = TypeVar("F", bound=Callable[..., None])


class ClusterMethods:
    """0.1: `cluster.driver` and `cluster.originated()`."""

    @property
    def driver(self: Any) -> Any:
        """Return the cluster's clock."""
        return self.clock

    def originated(self: Any, *, fresh: bool = True) -> dict[str, Any]:
        """Return what each member last said about itself. With `fresh`, ask them first."""
        if fresh:
            self.views()
        return dict(self.said)


def compares_versions(method: Callable[..., T]) -> Callable[..., T]:
    """0.1: `disagreements(versions=True)`. Versions are always compared now."""

    @wraps(method)
    def call(*args: Any, versions: bool = True, **options: Any) -> T:
        return method(*args, **options)

    return call


class RunAttributes:
    """0.1: `run.pace`, by which a scenario extended its own times."""

    @property
    def pace(self: Any) -> float:
        """Return how many times as long as usual everything takes."""
        return float(self.slowed(1.0))


class WatchAttributes:
    """0.1: `run.watch_host().stalled`."""

    @property
    def stalled(self: Any) -> bool:
        """Return whether the machine stalled for too long."""
        return bool(self.late_s > self.stall_s)


def accepts_cluster(init: F) -> F:
    """0.1: `Trial(cluster, *flips, traffic=None, steady=None)` instead of a `System`."""

    @wraps(init)
    def create(
        trial: Any,
        system: Any,
        *flips: Any,
        traffic: Any = None,
        steady: Any = None,
        **options: Any,
    ) -> None:
        if not isinstance(system, System):
            of_test = system.system
            system = (
                of_test
                if traffic is steady is None
                else type(of_test)(system, traffic=traffic, steady=steady)
            )
            system.trials = of_test.trials
        init(trial, system, *flips, **options)

    return create  # type: ignore[return-value]  # it has every argument of `init`
