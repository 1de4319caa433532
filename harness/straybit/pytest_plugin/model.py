"""Get the model of S3 for the fixture `cluster`. Only tests on that model import this module."""

from __future__ import annotations

from typing import Any

import pytest

from straybit.backends import BackendError
from straybit.chaos.errors import InvalidTrial, Retry
from straybit.chaos.trial.starvation import StarvationWatch
from straybit.pytest_plugin.attempts import Attempts, attempts_of
from straybit.pytest_plugin.reports import ClusterTest
from straybit.pytest_plugin.speed import find_speed
from straybit.targets.pool import Pool
from straybit.targets.reference import Topology
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.clusters import cluster_config, cluster_in
from straybit.targets.reference.control import NodeSilentError
from straybit.targets.reference.settings import describe_cluster
from straybit.targets.reference.system import ClusterSystem


def start_model(
    request: pytest.FixtureRequest, test: ClusterTest, pool: Pool, topology: Topology
) -> tuple[ReferenceCluster, ClusterSystem]:
    """Start or reuse straybit's built-in model of an S3 service, as a test's fixtures set it up.

    Return both the running cluster, and the `System` through which trials test it.
    """

    def fixture(name: str) -> Any:  # noqa: ANN401 - a user can override each
        return request.getfixturevalue(f"straybit_{name}")

    attempts = attempts_of(request.node)
    backend = fixture("backend")
    attempts.speed = find_speed(request.config, backend, fixture("slow_motion"))
    test.pace = attempts.speed.factor
    if attempts.speed.factor > 1:
        test.options["slow-motion"] = str(attempts.speed.factor)
    cluster = _get_cluster(pool, topology, backend, fixture("defences"), fixture("seed"), attempts)

    traffic = fixture("workload")
    system = ClusterSystem(cluster, traffic=traffic, steady=fixture("steady"))
    cluster.use_system(system)
    test.folder = cluster.folder
    test.about = {
        **describe_cluster(cluster.topology, cluster.defences),
        "backend": cluster.backend,
    }
    attempts.watch = StarvationWatch(cluster, lambda: cluster.last_reply, (NodeSilentError,))
    return cluster, system


def _get_cluster(
    pool: Pool, topology: Topology, backend: str, defences: str, seed: int, attempts: Attempts
) -> ReferenceCluster:
    """Start or reuse straybit's built-in model of an S3 service for a test, and return it.

    If it cannot start, fail the test with a plain message and without an internal traceback.
    """
    if not isinstance(seed, int) or seed < 0:
        pytest.fail(f"straybit_seed is {seed!r}; it must be 0 or a positive integer", pytrace=False)
    factor = attempts.speed.factor if attempts.speed else 1
    try:
        config = cluster_config(backend, topology, defences, seed, slow_motion=factor)
        return cluster_in(pool, config)
    except ValueError as error:
        reason = f"straybit_defences: {error}"
    except BackendError as error:
        if error.slow:
            attempts.consider(InvalidTrial(str(error), retry=Retry.SLOWER))
        reason = f"straybit: {error}"
    pytest.fail(reason, pytrace=False)
