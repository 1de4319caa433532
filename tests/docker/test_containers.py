"""What only containers have:
engine events, memory limits, logs by way of the engine, and a Toxiproxy in front.
"""

import json

import pytest

from straybit import BitFlip
from straybit.backends.clock import LIVE
from straybit.backends.containers.owner import RUN
from straybit.backends.containers.toxiproxy_client import ToxiproxyServer
from straybit.chaos.trial.trial import Trial
from straybit.outcome import Outcome
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.client import ProxyError
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology

pytestmark = pytest.mark.docker

LINK = "gossip-1:gossip-2"
FLIP = BitFlip(LINK, message="state", field="version", bit=62)


@pytest.fixture(scope="module")
def kept(backend):
    with backend.start(Topology.gossip_only(3), defences=parse_defences("2008")) as cluster:
        yield cluster


@pytest.fixture
def gossip(kept):
    """Three gossip nodes in containers, clean.

    After a test that cut a link, its ends have to find each other again.
    """
    assert LIVE.wait_until(kept.prove_clean, 15), kept.doubts()
    return kept


@pytest.fixture
def victim(gossip, engine, until):
    """The id of the container of gossip-3, which is started again after the test."""
    yield container(engine, gossip, "gossip-3")
    gossip.restart("gossip-3")
    until(gossip.prove_clean)


def container(engine, cluster, name):
    """The id of a service's container; the run is known by its folder's compose project."""
    found = [
        c.id
        for c in engine.containers(f"com.docker.compose.service={name}")
        if c.labels.get(RUN) == cluster.run
    ]
    assert len(found) == 1
    return found[0]


def test_every_node_has_its_log_and_an_empty_error_file(gossip):
    """The output of each container is in the log folder, and none of it counts as an error."""
    assert {path.name for path in gossip.logs.glob("*.ndjson")} == {
        f"gossip-{n}.ndjson" for n in (1, 2, 3)
    }
    assert {path.read_text() for path in gossip.logs.glob("*.err")} == {""}


def test_one_container_publishes_all_ports_on_loopback(gossip, engine):
    """Nodes and proxies share its network, so the host tracks none of their connections."""
    pod = container(engine, gossip, "pod")
    others = [one for one in engine.containers(f"{RUN}={gossip.run}") if one.id != pod]
    assert [one.host_config.network_mode for one in others] == [f"container:{pod}"] * 5
    ports = engine.api.inspect_container(pod)["NetworkSettings"]["Ports"]
    assert [binding["HostIp"] for (binding,) in ports.values()] == ["127.0.0.1"] * 5


def test_toxics_of_the_network_are_on_real_toxiproxy(gossip):
    """Toxiproxy's own API lists them while they are on, straybit's proxy knows nothing of them."""
    assert gossip.network.version() == "2.12.0"
    with gossip.toxic("latency", LINK, latency=200, jitter=0) as shown:
        assert shown == ((LINK, "latency", "upstream", "jitter=0, latency=200"),)
        assert [t.type for t in gossip.network.proxies()[LINK].toxics] == ["latency"]
        assert gossip.proxy.proxies()[LINK].toxics == []
        assert f"proxy {LINK} has the toxic" in " ".join(gossip.doubts())
    assert gossip.network.proxies()[LINK].toxics == []


def test_a_flip_goes_through_both(gossip):
    """A flip on our proxy behind Toxiproxy is sent, delivered, felt and noticed,
    and its receipt says so.
    """
    with gossip.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc", within_s=2)
    trial.expect_contained()
    trial.expect_outcome(Outcome.DETECTED)
    (receipt,) = trial.record.receipts
    assert receipt.delivered is not None
    assert receipt.felt is not None


def test_what_goes_down_is_delivered_only_when_it_was_felt(gossip):
    """A flipped reply that Toxiproxy acknowledges and then drops makes the trial INVALID."""
    down = BitFlip(LINK, message="state", field="version", bit=62, direction="down")
    with gossip.trial(down) as trial:
        trial.expect_detected(by="gossip-crc", within_s=2)
    lost = Trial(
        ClusterSystem(gossip, steady=lambda _: ()), down
    )  # the toxic alone must not make it INVALID
    with gossip.toxic("timeout", LINK, stream="downstream", timeout=0):
        lost.begin()
        assert not lost.wait_delivered(2.0)
        lost.revert()
    lost.recover()
    record = lost.finish()
    assert (record.outcome, record.why) == (
        Outcome.INVALID,
        "a flip was sent, but its receiver never acknowledged it",
    )
    (receipt,) = gossip.proxy.receipts(LINK, toxic=record.receipts[0].toxic)
    assert receipt.delivered is not None  # by Toxiproxy's kernel


def test_a_container_that_somebody_else_kills_proves_nothing(gossip, victim, engine):
    """A container killed from outside is reported at once with its signal,
    and makes the trial INVALID.
    """
    known, mark = len(gossip.exits()), gossip.observers.mark()
    trial = gossip.trial(FLIP)
    trial.begin()
    engine.api.kill(victim, "SIGKILL")
    assert gossip.observers.wait_for(
        lambda o: (o.source, o.kind) == ("gossip-3", "exit"), 5, since=mark
    )
    trial.settle()
    trial.revert()
    assert trial.finish().outcome is Outcome.INVALID
    assert [(e.service, e.status) for e in gossip.exits()[known:]] == [("gossip-3", -9)]


def test_killed_for_memory_is_invalid_and_never_a_hang(gossip, victim, engine):
    """A container that the kernel kills for memory counts as the host's fault,
    and makes the trial INVALID.
    """
    mark, trial = gossip.observers.mark(), gossip.trial(FLIP)
    trial.begin()
    # files in memory are counted as the container's,
    # and the kernel ends its largest process: the node
    made = engine.api.exec_create(victim, ["sh", "-c", "cat /dev/zero >/tmp/all"])
    engine.api.exec_start(made["Id"], detach=True)
    seen = gossip.observers.wait_for(lambda o: o.kind == "exit", 20, since=mark)
    assert seen is not None
    assert (seen.source, seen.fields.get("host")) == ("gossip-3", "killed for memory")
    trial.settle()
    trial.revert()
    assert trial.finish().outcome is Outcome.INVALID


def test_logs_come_whole_over_restarts(gossip, until):
    """A container's output appears in the log folder once and in order, even across restarts."""
    gossip.restart("gossip-2")
    log = gossip.logs / "gossip-2.ndjson"

    def events():
        return [json.loads(line)["event"] for line in log.read_text().splitlines()]

    until(lambda: events().count("started") >= 2 and events()[-1] == "state")
    assert events().count("stopped") == events().count("started") - 1
    until(gossip.prove_clean)


def test_a_restarted_container_is_reached_where_it_is_now(gossip, until):
    """An existing control client still works after a restart."""
    control = gossip.control("gossip-3")
    gossip.restart("gossip-3")
    assert control.healthz().state == "running"
    until(gossip.prove_clean)


def test_each_cluster_drives_its_own_toxiproxy(gossip, backend):
    """With two clusters in one process, toxiproxy-python cuts a link in one,
    and creates a proxy in the other.
    """
    assert isinstance(gossip.network, ToxiproxyServer)
    with backend.start(Topology.gossip_only(2)) as other:
        with gossip.partition(LINK):
            created = other.network.create(
                "extra", other.network.proxies()[LINK].upstream, toxics=[{"type": "timeout"}]
            )
            assert created.enabled
            assert created.address[1] > 0
            assert gossip.network.doubts() == (f"proxy {LINK} is off",)
            assert other.network.doubts() == ("proxy extra has the toxic timeout_downstream",)
        assert gossip.network.doubts() == ()
        taken = other.network.proxies()[LINK]
        with pytest.raises(ProxyError, match="500 .*address already in use"):
            other.network.populate([("twin", taken.listen, taken.upstream)])
