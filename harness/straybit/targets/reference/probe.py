"""Check whether a reference cluster is steady.

A cluster is steady if requests succeed and every view matches what the members announce.
"""

from __future__ import annotations

import itertools
import threading
from collections.abc import Collection

from straybit.targets.reference.cluster import Cluster
from straybit.trial.steady import EVERY_S, PROBES, Steady, await_steady
from straybit.workload.ledger import payload
from straybit.workload.s3_clients import S3, Reply

BUCKET = "straybit-steady"
BODY_BYTES = 64


def wait_steady(
    cluster: Cluster,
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
    cluster: Cluster, names: Collection[str] | None = None, *, tolerate_away: bool = False
) -> tuple[str, ...]:
    """Probe the cluster once, and return a line for each problem found.

    Write and read an object through each balancer in service,
    and compare each view with what the members announce.
    A service that is paused, dead or stopped counts as wrong, unless `tolerate_away` is set.
    """
    balancers = [name for name in cluster.endpoints() if names is None or name in names]
    results = cluster.side_by_side(lambda name: _put_and_get(cluster, name), balancers)
    failures = [failure for failure in results.values() if failure]
    return (*failures, *cluster.disagreements(names, tolerate_away=tolerate_away))


class _Prober:
    """Writes a new value through one balancer and reads it back."""

    def __init__(self, balancer: str, s3: S3) -> None:
        self._balancer = balancer
        self._s3 = s3
        self._numbers = itertools.count()
        self._has_bucket = False
        self._lock = threading.Lock()

    def probe(self) -> str:
        """Return what went wrong, or an empty string."""
        with self._lock:
            body = payload(next(self._numbers), self._balancer, BODY_BYTES)
            if not self._has_bucket:
                created = self._s3.create_bucket(BUCKET)
                if not created.ok:
                    return self._describe_failure("create bucket", created)
                self._has_bucket = True
            put = self._s3.put(BUCKET, self._balancer, body)
            if not put.ok:
                return self._describe_failure("put", put)
            fetched = self._s3.get(BUCKET, self._balancer)
            if not fetched.ok:
                return self._describe_failure("get", fetched)
            if fetched.body != body:
                return f"a get through {self._balancer} returned a different body than was written"
            return ""

    def close(self) -> None:
        self._s3.close()

    def _describe_failure(self, operation: str, reply: Reply) -> str:
        return (
            f"{operation} through {self._balancer} failed: "
            f"{reply.status or 'no reply'} {reply.code or reply.noticed_by}"
        )


def _put_and_get(cluster: Cluster, balancer: str) -> str:
    prober = cluster.keep(f"steady:{balancer}", lambda: _Prober(balancer, cluster.s3(balancer)))
    return prober.probe()
