"""The interfaces of clusters, scenario runs and trials in version 0.1."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from importlib import import_module
from typing import TYPE_CHECKING, Any, TypeVar

from straybit.target import System

F = TypeVar("F", bound=Callable[..., None])


def _system_of(cluster: Any, traffic: Any, steady: Any) -> Any:
    """Return the cluster's system, or a copy with the given `traffic` and `steady` probe."""
    default = cluster.system
    if traffic is None and steady is None:
        return default
    variant = type(default)(cluster, traffic=traffic, steady=steady)
    variant.trials = default.trials
    return variant


def accepts_cluster(init: F) -> F:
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

    return create  # type: ignore[return-value]  # it has every argument of `init`


def accepts_parts(init: F) -> F:
    """0.5: `Cluster(machines, network, groups=, clock=)` instead of a `Site`."""

    def create(
        cluster: Any, machines: Any, network: Any = None, *, groups: Any = None, clock: Any = None
    ) -> None:
        site = machines
        if network is not None:
            site_type = import_module("straybit.chaos.site").Site
            site = site_type(machines, network, groups, nodes=machines.names, clock=clock)
        init(cluster, site)

    return create  # type: ignore[return-value]  # it also takes the one argument of `init`


class HistoryAttributes:
    """0.6: `history.data` and `history.operations`, which are now derived from the log."""

    __slots__ = ()

    if not TYPE_CHECKING:  # so that mypy refuses them in our own code

        def __getattr__(self, name: str) -> object:
            if name not in ("data", "operations"):
                raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
            return getattr(import_module("straybit.compat.histories").as_released(self), name)
