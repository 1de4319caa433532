"""`straybit.testing` of 0.1: clusters and trials without the fixture `cluster`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Self

from straybit.compat.own_traffic import today
from straybit.targets.reference import clusters


class Clusters:
    """Keeps one reference cluster running."""

    def __init__(self) -> None:
        self._clusters = clusters.Clusters()
        self._cluster: Any = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._clusters.close()

    def get(self, topology: Any, backend: str, defences: str, seed: int) -> Any:
        """Return the running cluster if it matches the arguments and is undamaged.

        Otherwise, start a new one.
        """
        self._cluster = self._clusters.cluster(
            clusters.cluster_config(backend, topology, defences, seed)
        )
        return self._cluster

    def trials(self, **options: Any) -> Any:
        """Return a factory of trials on the cluster."""
        return Trials(self._cluster, **options)


def Trials(  # noqa: N802 - it was a class
    cluster: Any,
    *,
    id: str = "",
    budgets: dict[str, float] | None = None,
    traffic: Any = None,
    steady: Callable[[Any], Iterable[str]] | None = None,
    on_trial: Callable[[str], None] = lambda _: None,
) -> Any:
    """Return a factory of trials on this cluster."""
    system = type(cluster.system)(cluster, traffic=today(traffic), steady=steady)
    trials = type(system.trials)(system, id=id, budgets=budgets, on_trial=on_trial)
    system.trials = trials
    return trials
