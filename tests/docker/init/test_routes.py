"""A client reaches a node by its name, on a network without any published port."""

import pytest
from drafting import prepare

pytestmark = pytest.mark.docker

COMPOSE = """
x-node: &node
  image: redis:7-alpine
  environment: {SECRET: tulip-7Hq2}
  entrypoint: redis-server --requirepass tulip-7Hq2 --appendonly yes --dir /data
  dns: 127.0.0.1

services:
  a: *node
  b: {<<: *node, command: --bind 127.0.0.1}
  c: *node

networks:
  default: {internal: true}

x-straybit:
  copy: false
  stores:
    a: {kind: redis, password: $$SECRET}
    b: {kind: redis, password: $$SECRET, host: localhost}
    c: {kind: redis, password: $$SECRET}
"""
SWAP = """
import subprocess

import redis

from straybit import Kill, Step


def address_of(node):
    return subprocess.check_output(["docker", "compose", "exec", node, "hostname", "-i"])


def test_swap(cluster):
    clients = {node: redis.Redis(*cluster.address(node, 6379), password="tulip-7Hq2") for node in "abc"}
    for node, client in clients.items():
        client.set("name", node)
    before = {node: address_of(node) for node in "abc"}

    by_address = sorted(before, key=before.get)
    ends = [Step(Kill(node), for_s=6 - 2 * rank) for rank, node in enumerate(by_address)]
    with cluster.trial(*ends) as trial:  # the engine gives the lowest address to the first start
        pass
    trial.expect_recovered(within_s=30)
    assert sum(address_of(node) != before[node] for node in before) >= 2
    assert [client.get("name") for client in clients.values()] == [b"a", b"b", b"c"]
"""
KILL_MINIO = """
from straybit import Kill


def test_kill(cluster):
    with cluster.trial(Kill("minio")) as trial:
        trial.watch(1)
    trial.expect_recovered()
"""
PYTEST = "pytest test_it.py --straybit-target=compose.yaml"


def keys_in(project, node):
    return project.run(f"docker compose exec -T {node} redis-cli -a tulip-7Hq2 keys 'straybit*'")


def test_nodes_that_swap_their_addresses_keep_their_clients(project):
    """Each store is judged alone, so a driver on the wrong node would report a loss."""
    project.start(COMPOSE)
    (project.folder / "test_it.py").write_text(SWAP)
    output = project.run(PYTEST)
    assert "acknowledged writes are intact, read through 3 nodes" in output
    assert "straybit_" not in keys_in(project, "a") + keys_in(project, "b")


def test_s3_needs_no_published_port(project):
    """Its uploads go on after a restart."""
    text = prepare(project, "minio-alone")
    project.compose_file.write_text(text)
    (project.folder / "test_it.py").write_text(KILL_MINIO)
    assert "acknowledged writes are intact" in project.run(PYTEST)


def test_a_failed_test_leaves_the_data(project):
    """The run says where it is."""
    project.start(COMPOSE)
    (project.folder / "test_it.py").write_text("def test_it(cluster):\n    assert False\n")
    output = project.run(PYTEST, exit_codes=[1])
    assert "is left, because a test has failed" in output
    assert "straybit_" in keys_in(project, "a")


def test_a_failed_login_is_an_error_before_the_first_test(project):
    """It names the node and the setting, and no file has either password."""
    project.start(
        COMPOSE.replace(
            "c: {kind: redis, password: $$SECRET", "c: {kind: redis, password: rose-9Xk4"
        )
    )
    (project.folder / "test_it.py").write_text("def test_it(cluster):\n    assert False\n")
    output = project.run(f"{PYTEST} --straybit-report=out", exit_codes=[1])
    assert "1 error" in output
    assert "c rejects the login" in output
    assert "Check `user` and `password` of stores.c" in output
    written = "".join(path.read_text() for path in (project.folder / "out").rglob("*.*"))
    assert "rose-9Xk4" not in output + written
    assert "tulip-7Hq2" not in output + written
