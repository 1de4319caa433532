"""The clauses about single nodes: who leads, whose copy is read, and who is healthy."""

from contextlib import closing

from straybit.drivers.contract.checks import assert_equal, error_of, eventually
from straybit.drivers.contract.run import AnyDriver, PrepareRead, PrepareWrite, Run
from straybit.stores.driver import FollowerError

PROBE_TIMEOUT_S = 3.0
"""The time limit of a request that may depend on a peer which is gone."""
OWN_COPY_READS = 8
"""A node that chooses between two copies at random would ask its peer in one of these."""


def only_the_leader_says_that_it_leads(run: Run, prepare: PrepareWrite) -> None:
    prepare(run).send(run.connect())
    error = error_of(run.connect(run.leader()).require_leader)
    assert error is None, f"the leader must say that it leads, got {error!r}"
    error = error_of(run.connect(run.follower()).require_leader)
    assert isinstance(error, FollowerError), f"a follower must say that it follows, got {error!r}"


def a_read_shows_the_own_copy(run: Run, prepare: PrepareRead) -> None:
    """Neither the driver nor the node may ask the peer, or a damaged copy would pass."""
    read = prepare(run)
    leader = run.leader()
    follower = run.server.peer_of(leader)

    def check(driver: AnyDriver) -> None:
        assert_equal(read.ask(driver), read.expected, "a follower must show its data")

    with closing(run.connect(follower)) as driver:
        eventually(lambda: check(driver))

    lookups = []

    def look_up_leader() -> tuple[str, int]:
        lookups.append(leader)
        raise OSError("the leader is out of reach")

    def read_alone() -> None:
        for _ in range(OWN_COPY_READS):
            check(driver)

    run.addresses[leader] = look_up_leader
    driver = run.connect(follower, PROBE_TIMEOUT_S)
    error_of(lambda: check(driver))  # its login may need a quorum
    with run.server.reading_alone(follower):
        error = error_of(read_alone)
    assert not lookups, "a local read must not connect to the peer"
    assert error is None, f"a local read must not need the peer, got {error!r}"


def health_needs_the_node_and_its_peer(run: Run, prepare: PrepareWrite) -> None:
    """The same drivers serve before and after, as those of a trial's probes do."""
    prepare(run).send(run.connect())
    survivor, victim = run.server.nodes
    probes = {node: run.connect(node, PROBE_TIMEOUT_S) for node in run.server.nodes}

    def assert_healthy() -> None:
        for node, probe in probes.items():
            error = error_of(probe.require_health)
            assert error is None, f"{node.name} works, and so must be healthy, got {error!r}"

    def assert_survivor_is_unhealthy() -> None:
        assert error_of(probes[survivor].require_health), "a node without its peer is unhealthy"

    eventually(assert_healthy)
    victim.process.kill()
    try:
        assert error_of(probes[victim].require_health), "a node that is down is unhealthy"
        eventually(assert_survivor_is_unhealthy, run.server.misses_peer_s)
    finally:
        victim.process.start()
        run.server.await_ready()
    eventually(assert_healthy)
