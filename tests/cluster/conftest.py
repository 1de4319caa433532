"""Clusters on every backend:
a default one and a gossip-only one, reused as long as they are clean.
"""

import sys
from contextlib import closing
from pathlib import Path

import pytest
from tenacity import retry, retry_if_result, stop_after_delay, wait_fixed

from straybit.targets.pool import Pool
from straybit.targets.reference.on_containers import DockerBackend
from straybit.targets.reference.on_processes import ProcessBackend
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Topology

HERE = Path(__file__).parent
sys.path.insert(0, str(HERE))  # the helpers beside it

SOON_S = 10.0
BACKENDS = {"process": ProcessBackend, "docker": DockerBackend}
_POOL: pytest.StashKey[Pool] = pytest.StashKey()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item, nextitem):
    """Stop the clusters unless the next test uses their backend:
    idle nodes gossip, which slows every later test.
    """
    try:
        return (yield)
    finally:
        is_needed = (
            nextitem is not None
            and nextitem.path.parent == HERE
            and "backend" in nextitem.fixturenames
        )
        if not is_needed and _POOL in item.config.stash:
            item.config.stash[_POOL].close()


@pytest.fixture(
    scope="session", params=["process", pytest.param("docker", marks=pytest.mark.docker)]
)
def backend(request):
    """Run the same suite on every backend."""
    if request.param == "docker":
        request.getfixturevalue("docker_engine")
    with BACKENDS[request.param]() as backend:
        yield backend


@pytest.fixture(scope="session")
def pool(backend, pytestconfig):
    """Keep both clusters running as long as tests leave them clean."""
    with closing(Pool(2)) as pool:
        pytestconfig.stash[_POOL] = pool
        yield pool


@pytest.fixture
def rules(request):
    """The default rules; in slow motion for a test that is repeated
    because the machine was too busy.
    """
    repeated = getattr(request.node, "execution_count", 1) - 1
    return Rules().slowed(min(2.0**repeated, 4.0))


@pytest.fixture
def cluster(pool, backend, rules):
    """The default cluster, clean: eleven members in two regions, with storage."""
    return pool.get(("default", rules), lambda: backend.start(Topology(), rules=rules))


@pytest.fixture
def gossip(pool, backend, rules):
    """Three gossip nodes, clean: for tests that need no storage."""
    return pool.get(("gossip", rules), lambda: backend.start(Topology.gossip_only(3), rules=rules))


@pytest.fixture
def until():
    """Wait until a check returns a true value, and return it; fail after 10 s."""

    def wait(check, timeout_s=SOON_S):
        retrying = retry(
            retry=retry_if_result(lambda seen: not seen),
            stop=stop_after_delay(timeout_s),
            wait=wait_fixed(0.01),
        )
        return retrying(check)()

    return wait
