"""A cluster of etcd with a user's own clients, which talk to its JSON gateway."""

import json
import socket
from base64 import b64decode, b64encode

import pytest
import urllib3
from drafting import prepare
from store_clusters import cluster_in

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
def etcd(project, gateways):
    """The cluster. The network with its published ports leads nowhere else."""
    project.compose_file.write_text(prepare(project, "etcd"))
    model = json.loads(project.run("docker compose config --format=json"))
    no_way_out = {"com.docker.network.bridge.enable_ip_masquerade": "false"}
    model["networks"]["public"] = {"driver_opts": no_way_out}
    for member, gateway in gateways.items():
        port = f"127.0.0.1:{gateway.port}:2379"
        model["services"][member] |= {"ports": [port], "networks": ["default", "public"]}
    healthy = dict.fromkeys(MEMBERS, "etcdctl endpoint health --command-timeout=2s")
    model["x-straybit"] = {"copy": False, "healthy": healthy}  # the gateways call those ports
    project.compose_file.write_text(json.dumps(model))
    with cluster_in(project, clients=gateways) as cluster:
        yield cluster


def leader_first(gateways):
    def follows(member):
        status = gateways[member].post("maintenance/status")
        return status.get("leader") != status["header"]["member_id"]

    return sorted(MEMBERS, key=follows)
