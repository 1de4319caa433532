"""A test checks the user's own topics."""

import socket

import pytest
from drafted_suite import expect_verdicts
from drafting import prepare

from straybit.drivers.contract.checks import retry
from straybit.stores.kafka.driver import Channel, build_batch, requests

from .._live.containers import Container

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

TEST = """
from straybit import EmptyDisk


def test_empty(cluster):
    with cluster.trial(EmptyDisk("{node}")) as trial:
        pass
    trial.expect_recovered()
"""


def ask(project, node, request):
    with socket.create_connection((Container(project.name, node).address(), 19092), 20) as sock:
        return request(Channel(sock))


def add_topic(project, name, copies):
    """Return its leader. The library's own clients cannot resolve what the brokers advertise."""
    leaders = []

    def create(channel):
        requests.create_topic(channel, name, copies=copies, configs={}, timeout_ms=10_000)
        leaders.append(" abc"[requests.describe_partitions(channel, name)[0].leader])
        ask(project, leaders[-1], send)

    def send(channel):
        batch = build_batch([b"an order"] * 100)
        requests.produce(channel, name, batch=batch, acks=-1, timeout_ms=10_000)

    retry(lambda: ask(project, "a", create), (Exception,), 120)
    return leaders[-1]


def test_a_topic_with_one_replica_does_not_survive_its_disk(project):
    """Its twin with three does. `init` warns before there is any topic."""
    project.start(prepare(project, "kafka"))
    assert "you have no topic yet" in project.init()
    add_topic(project, "payments", 3)
    project.tests.write_text(TEST.format(node=add_topic(project, "orders", 1)))

    output = expect_verdicts(project, {"test_empty": "failed .*your topic orders"})
    assert "Likely cause: your topic orders is on only one node" in output

    project.edit("check_own_data: true", "check_own_data: true\n      exempt: [orders]")
    output = expect_verdicts(project, {"test_empty": "passed"})
    assert "compared 100 messages of your topic payments, on a, b, c" in output
