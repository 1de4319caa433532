"""etcd promises linearizability, unless a read asks for less."""

import itertools
import socket
import subprocess
import sys
from base64 import b64decode, b64encode
from contextlib import ExitStack, contextmanager

import pytest
import urllib3

from straybit import Isolate, Kill, Pause, Storm, TrialFailed
from straybit.chaos.checkers.keys.promises import check_linearizability
from straybit.chaos.storm.coverage import describe_storm

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]

MEMBERS = ("a", "b", "c")


def encode(text):
    return b64encode(text.encode() if isinstance(text, str) else text).decode()


class Gateway:
    """A client for the JSON gateway of one member."""

    def __init__(self):
        with socket.create_server(("127.0.0.1", 0)) as unused:
            self.port = unused.getsockname()[1]
        self.pool = urllib3.HTTPConnectionPool(
            "127.0.0.1", self.port, timeout=3, maxsize=32, retries=False
        )
        self.is_serializable = False

    def post(self, path, **request):
        reply = self.pool.request("POST", f"/v3/{path}", json=request)
        if reply.status != 200:
            raise OSError(reply.data)
        return reply.json()

    def write(self, key, value):
        self.post("kv/put", key=encode(key), value=encode(value))

    def delete(self, key):
        self.post("kv/deleterange", key=encode(key))

    def write_if(self, key, value, expected):
        condition = {"key": encode(key), "target": "CREATE", "create_revision": 0}
        if expected is not None:
            condition = {"key": encode(key), "target": "VALUE", "value": encode(expected)}
        put = {"request_put": {"key": encode(key), "value": encode(value)}}
        return "succeeded" in self.post("kv/txn", compare=[condition], success=[put])

    def read(self, keys):
        bounds = {"key": encode(min(keys)), "range_end": encode(max(keys) + "\0")}
        pairs = self.post("kv/range", **bounds, serializable=self.is_serializable).get("kvs", ())
        return {b64decode(pair["key"]).decode(): b64decode(pair["value"]) for pair in pairs}


@pytest.fixture
def gateways():
    gateways = {member: Gateway() for member in MEMBERS}
    yield gateways
    for gateway in gateways.values():
        gateway.pool.close()


@pytest.fixture
def etcd(gateways, start, known_store):
    ports = [(member, f"127.0.0.1:{gateway.port}:2379") for member, gateway in gateways.items()]
    healthy = dict.fromkeys(MEMBERS, "etcdctl endpoint health --command-timeout=2s")
    return start(known_store("etcd", {"healthy": healthy}, ports), gateways)


def leader_first(gateways):
    def follows(member):
        status = gateways[member].post("maintenance/status")
        return status.get("leader") != status["header"]["member_id"]

    return sorted(MEMBERS, key=follows)


@contextmanager
def busy_loops(count):
    with ExitStack() as stack:
        for _ in range(count):
            loop = stack.enter_context(subprocess.Popen([sys.executable, "-c", "while True: pass"]))
            stack.callback(loop.kill)
        yield


@pytest.mark.parametrize("loop_count", [0, 4])
def test_etcd_is_linearizable_in_ten_faults(etcd, gateways, loop_count):
    """Every second one hits the leader."""
    faults = itertools.islice(itertools.cycle([Isolate, Kill, Pause]), 10)
    with busy_loops(loop_count):
        for number, fault in enumerate(faults):
            with etcd.trial(fault(leader_first(gateways)[number % 2]), workload="mixed") as trial:
                trial.expect_available(within_s=30)
                trial.watch(3)
            trial.expect_linearizable()
            assert not trial.history.hot_keys[0].left_out
            print(trial.summary, check_linearizability(trial.history))


def test_a_storm_raises_no_false_alarm(etcd):
    """The machine is busy throughout."""
    with busy_loops(4), etcd.trial(Storm()) as trial:
        trial.expect_linearizable()
    print(*describe_storm(trial.record), sep="\n")
    trial.expect_recovered()


def test_serializable_reads_are_not_linearizable(etcd, gateways):
    """They do no harm."""
    for gateway in gateways.values():
        gateway.is_serializable = True
    with etcd.trial(Isolate(leader_first(gateways)[1]), workload="mixed") as trial:
        trial.watch(3)
    with pytest.raises(TrialFailed, match=r"GET through . .* was acknowledged"):
        trial.expect_linearizable()
