"""Check whether a reference cluster is steady.

A cluster is steady if requests succeed and every view matches what the members announce.
"""

from __future__ import annotations

from collections.abc import Collection, Generator
from contextlib import closing
from functools import partial

from straybit.chaos.history.operations import Origin
from straybit.chaos.history.problems import Problem, sentences
from straybit.chaos.steady import EVERY_S, PROBES, Steady, await_steady
from straybit.chaos.workload.probes import ensure_bucket, find_failures, probe_objects, put_and_get
from straybit.chaos.workload.recorder import Recorder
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
    return sentences(find_problems(cluster, names, tolerate_away=tolerate_away))


def find_problems(
    cluster: ReferenceCluster, names: Collection[str] | None = None, *, tolerate_away: bool = False
) -> list[Problem]:
    """Return the problems behind `probe_steady`."""
    failures = probe_uploads(cluster, names)
    return [*failures, *cluster.find_disagreements(names, tolerate_away=tolerate_away)]


def probe_uploads(cluster: ReferenceCluster, names: Collection[str] | None = None) -> list[Problem]:
    """Write and read an object through each balancer in service, and return the failures."""
    balancers = [name for name in cluster.endpoints() if names is None or name in names]
    results = cluster.side_by_side(lambda name: _put_and_get(cluster, name), balancers)
    return find_failures(results)


def _put_and_get(cluster: ReferenceCluster, balancer: str) -> str:
    results = cluster.keep(f"steady:{balancer}", partial(_probe_results, cluster, balancer))
    with cluster.probe_locks[balancer]:
        return next(results, f"the probe of {balancer} was interrupted")


def _probe_results(cluster: ReferenceCluster, balancer: str) -> Generator[str]:
    """Probe a balancer once for each item."""
    recorder = Recorder(cluster.probe_log, cluster.clock.now, Origin.PROBE, node=balancer)
    with closing(cluster.harness_client(balancer)) as s3:
        send = partial(recorder.send, s3)
        while failure := ensure_bucket(balancer, send, BUCKET):
            yield failure
        for upload in probe_objects(balancer, BUCKET):
            yield put_and_get(balancer, send, upload)
