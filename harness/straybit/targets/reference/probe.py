"""Check whether a reference cluster is steady.

A cluster is steady if requests succeed and every view matches what the members announce.
"""

from __future__ import annotations

from collections.abc import Collection

from straybit.chaos.steady import EVERY_S, PROBES, Steady, await_steady
from straybit.chaos.workload.uploads import UploadProbe
from straybit.targets.reference.cluster import ReferenceCluster

BUCKET = "straybit-steady"


def wait_steady(
    cluster: ReferenceCluster,
    *,
    budget_s: float = 5.0,
    probes: int = PROBES,
    every_s: float = EVERY_S,
    names: Collection[str] | None = None,
) -> Steady:
    """Probe the cluster until `probes` consecutive probes succeed.

    `names` limits the services that are checked and expected, for example during a restore.
    Raises NotSteadyError after `budget_s`.
    """
    return await_steady(
        lambda: probe_steady(cluster, names),
        cluster.clock,
        budget_s=budget_s,
        probes=probes,
        every_s=every_s,
    )


def probe_steady(
    cluster: ReferenceCluster, names: Collection[str] | None = None, *, tolerate_away: bool = False
) -> tuple[str, ...]:
    """Probe the cluster once, and return a line for each problem found.

    Write and read an object through each balancer in service,
    and compare each view with what the members announce.
    A service that is paused, dead or stopped counts as wrong, unless `tolerate_away` is set.
    """
    failures = probe_uploads(cluster, names)
    return (*failures, *cluster.disagreements(names, tolerate_away=tolerate_away))


def probe_uploads(cluster: ReferenceCluster, names: Collection[str] | None = None) -> list[str]:
    """Write and read an object through each balancer in service, and return the failures."""
    balancers = [name for name in cluster.endpoints() if names is None or name in names]
    results = cluster.side_by_side(lambda name: _put_and_get(cluster, name), balancers)
    return [failure for failure in results.values() if failure]


def _put_and_get(cluster: ReferenceCluster, balancer: str) -> str:
    prober = cluster.keep(
        f"steady:{balancer}",
        lambda: UploadProbe(balancer, cluster.harness_client(balancer), BUCKET),
    )
    return prober.probe()
