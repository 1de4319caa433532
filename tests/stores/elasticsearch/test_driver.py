"""What the driver makes of each reply. tests/stores/opensearch has the real servers."""

import json
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from straybit import RefusedError
from straybit.chaos.workload.connections.keys import RelayedValues
from straybit.stores.driver import FollowerError, LoginError, ServerError
from straybit.stores.elasticsearch.driver import ElasticsearchDriver
from straybit.stores.elasticsearch.settings import ElasticsearchSettings
from straybit.stores.node import StoreNode, StoreRun

INDEX = "straybit_0"
DURABILITY = "index.translog.durability"
REPLICAS = "index.number_of_replicas"
ASYNC = {"settings": {"index": {"translog": {"durability": "ASYNC"}}}}
SYNC = {"settings": {"index": {"translog": {"durability": "request"}}}}


class Handler(BaseHTTPRequestHandler):
    def answer(self):
        content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.command, self.path, json.loads(content or "null")))
        replies = self.server.replies
        reply = next((replies[start] for start in replies if self.path[1:].startswith(start)), {})
        self.send_response(reply.get("status", 200))
        self.end_headers()
        self.wfile.write(json.dumps(reply).encode())

    do_GET = do_PUT = do_POST = answer  # noqa: N815 - the names of the library


class Server(ThreadingHTTPServer):
    """Node `a` of a cluster with `b`. It has a reply for each beginning of a path."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests = []
        self.replies = {
            "_nodes/_local": {"nodes": {"a": {}}},
            "_nodes/_all": {"nodes": {name: {"roles": ["data"]} for name in "ab"}},
            "_settings": {INDEX: {"settings": {DURABILITY: "request", REPLICAS: "1"}}},
            f"{INDEX}/_mget": {"docs": [{"found": False}]},
        }
        self.publish("a", "b")

    def publish(self, *holders, master="a", nodes="ab"):
        """Set a new state, with the primary on the first holder."""
        copies = [
            {"node": node, "primary": number == 0, "state": "STARTED" if node else "UNASSIGNED"}
            for number, node in enumerate(holders)
        ]
        self.replies["_cluster/state"] = {
            "state_uuid": str(len(self.requests)),
            "master_node": master,
            "nodes": dict.fromkeys(nodes),
            "routing_table": {"indices": {INDEX: {"shards": {"0": copies}}} if copies else {}},
        }

    def changes(self):
        return [body for method, _, body in self.requests if method == "PUT"]


@pytest.fixture
def server():
    with Server() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


@pytest.fixture
def driver(server):
    run = StoreRun(INDEX)
    settings = ElasticsearchSettings(kind="opensearch")
    run.nodes = [StoreNode(name, settings, lambda: server.server_address, run) for name in "ab"]
    with closing(ElasticsearchDriver(run.nodes[0], 10)) as driver:
        yield driver


@pytest.mark.parametrize(
    ("status", "kind", "expected"),
    [
        (401, "security_exception", LoginError),
        (403, "security_exception", LoginError),
        (403, "cluster_block_exception", ServerError),
        (409, "version_conflict_engine_exception", ServerError),
        (503, "unavailable_shards_exception", ServerError),
    ],
)
def test_only_a_denied_write_is_refused(server, driver, status, kind, expected):
    """The other errors may answer the node's second attempt, after its first has had an effect."""
    server.replies[f"{INDEX}/_doc"] = {"status": status, "error": {"type": kind}}
    with pytest.raises(OSError, match=kind) as failure:
        driver.put_if("key", b"value", None)
    assert failure.type is expected


def test_a_dropped_write_is_not_acknowledged(server, driver):
    """A pipeline can drop it with status 200."""
    server.replies[f"{INDEX}/_doc"] = {"result": "noop"}
    with pytest.raises(OSError, match="noop"):
        driver.put("key", b"value")


@pytest.mark.parametrize(
    ("holders", "is_local"), [(["b", "a"], True), (["b", None], True), ([], True), (["b"], False)]
)
def test_no_other_copy_answers_for_a_missing_one(server, driver, holders, is_local):
    """Only a node that is not meant to have a copy may ask another, and it says so."""
    server.publish(*holders)
    assert isinstance(driver.read(["key"]), RelayedValues) != is_local
    assert server.requests[-1][1].endswith("preference=_only_local") == is_local


@pytest.mark.parametrize("documents", [[], [{}], [{"error": {"type": "no_shard_available"}}]])
def test_a_document_that_was_not_read_is_not_absent(server, driver, documents):
    """The status is 200 all the same."""
    server.replies[f"{INDEX}/_mget"] = {"docs": documents}
    with pytest.raises(OSError, match=r"document|no_shard"):
        driver.read(["key"])


def test_a_lost_index_has_no_keys(server, driver):
    """That is a loss, and not a failed read."""
    server.replies[f"{INDEX}/_mget"] = {"docs": [{"error": {"type": "index_not_found_exception"}}]}
    assert driver.read(["key"]) == {}


def test_a_damaged_field_name_is_a_wrong_value(server, driver):
    """An application would get that document, too."""
    server.replies[f"{INDEX}/_mget"] = {"docs": [{"found": True, "_source": {"walue": "x"}}]}
    assert driver.get("key") == b'{"walue": "x"}'


def test_the_primary_leads_and_not_the_master(server, driver):
    """It is the primary that acknowledges writes."""
    server.publish("a", "b", master="b")
    driver.require_leader()
    server.publish("b", "a", master="a")
    with pytest.raises(FollowerError):
        driver.require_leader()


@pytest.mark.parametrize(
    ("state", "cause"), [({"master": None}, "no elected master"), ({"nodes": "a"}, "1 of 2 nodes")]
)
def test_a_cluster_that_has_not_formed_gets_no_index(server, driver, state, cause):
    """It would have too few copies."""
    server.publish(**state)
    with pytest.raises(RefusedError, match=cause):
        driver.put("key", b"value")
    with pytest.raises(OSError, match=cause):
        driver.require_health()
    assert server.changes() == []


def test_an_unassigned_copy_is_explained(server, driver):
    """A nearly full disk is the usual cause."""
    server.publish("a", None)
    deciders = [{"decider": "same_shard"}, {"explanation": "above the low watermark"}]
    server.replies["_cluster/allocation"] = {"node_allocation_decisions": [{"deciders": deciders}]}
    with pytest.raises(OSError, match=r"1 of 2 replicas .* low watermark"):
        driver.require_health()


def test_a_red_index_of_the_user_is_unhealthy(server, driver):
    """A yellow one is not."""
    indices = {"carts": {"status": "yellow"}, "orders": {"status": "red"}}
    server.replies["_cluster/health"] = {"indices": indices}
    with pytest.raises(OSError, match="orders is red"):
        driver.require_health()


def composed(**template):
    template = {"index_patterns": ["orders-*"], **template}
    return {"index_templates": [{"name": "orders", "index_template": template}]}


@pytest.mark.parametrize(
    ("path", "reply", "change"),
    [
        ("_settings", {"orders": ASYNC}, {DURABILITY: "async"}),
        ("_settings", {".ds-orders-000001": ASYNC}, {DURABILITY: "async"}),
        ("_settings", {".ml-anomalies": ASYNC, "straybit_1": ASYNC}, None),
        ("_settings", {"orders": {"settings": {REPLICAS: "0"}}}, {REPLICAS: "0"}),
        ("_template", {"old": {"index_patterns": ["orders-*"], **ASYNC}}, {DURABILITY: "async"}),
        ("_index_template", composed(template=ASYNC), {DURABILITY: "async"}),
        ("_index_template", composed(composed_of=["fast"]), {DURABILITY: "async"}),
        ("_index_template", composed(composed_of=["fast"], template=SYNC), None),
        ("_index_template", composed(template=ASYNC, _meta={"managed": True}), None),
    ],
)
def test_the_index_follows_the_users_weakest_setting(server, driver, path, reply, change):
    """Their template need not match its name, and may be installed after it was created."""
    component = {"name": "fast", "component_template": {"template": ASYNC}}
    server.replies["_component_template"] = {"component_templates": [component]}
    driver.require_health()
    assert server.changes() == []

    server.replies.setdefault(path, {}).update(reply)
    server.publish("a", "b")
    driver.require_health()
    assert server.changes() == ([change] if change else [])


def test_the_description_overrides_the_users_indices():
    """An index of logs may be allowed to lose what one of orders may not."""
    settings = ElasticsearchSettings(kind="opensearch", translog_durability="request", replicas=1)
    weakest = {DURABILITY: "async", REPLICAS: "0"}
    assert settings.for_index([weakest], data_nodes=3) == {DURABILITY: "request", REPLICAS: "1"}


@pytest.mark.parametrize(
    ("version", "has_option"),
    [("3.6.0", True), ("9.1.10", True), ("9.2.0", False), ("10.0.0-SNAPSHOT", False)],
)
def test_only_a_node_that_needs_it_is_asked_for_its_local_state(
    server, driver, version, has_option
):
    """A newer one would log a critical deprecation."""
    server.replies["_nodes/_local"] = {"nodes": {"a": {"version": version}}}
    driver.require_leader()
    (path,) = (path for _, path, _ in server.requests if "_cluster/state" in path)
    assert path.endswith("?local") == has_option
