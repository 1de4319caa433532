"""The driver of RabbitMQ against scripted replies, for what a real server rarely does on demand."""

import socket
from contextlib import ExitStack, closing, suppress

import pytest
from pika import frame, spec
from pika.spec import Basic

from straybit.chaos.workload.connections.broker import Message
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.driver import FollowerError, LoginError, UnsupportedServerError
from straybit.stores.node import StoreNode
from straybit.stores.rabbitmq.driver import RabbitDriver, RabbitSettings
from straybit.stores.roles import store_in

LOGIN = [
    spec.Connection.Start(server_properties={}),
    spec.Connection.Tune(),
    spec.Connection.OpenOk(),
    spec.Channel.OpenOk(),
    spec.Confirm.SelectOk(),
]
SUBSCRIBED = [*LOGIN, Basic.QosOk(), Basic.ConsumeOk("consumer")]
PROBED = [*LOGIN, Basic.QosOk(), Basic.QosOk()]
RETURNED = [Basic.Return(312, "NO_ROUTE", "", "queue"), b"value"]


def delivery(tag, body):
    return [Basic.Deliver("consumer", tag, False, "", "queue"), body]


def encode(replies):
    frames = []
    for reply in replies:
        if isinstance(reply, bytes):
            frames.append(frame.Header(1, len(reply), spec.BasicProperties()))
            frames += [frame.Body(1, bytes([byte])) for byte in reply]
        else:
            frames.append(frame.Method(1, reply))
    return b"".join(part.marshal() for part in frames)


def acknowledged_tags(server):
    data, tags = server.recv(65_536), []
    while data:
        size, request = frame.decode_frame(data)
        data = data[size:]
        if isinstance(getattr(request, "method", None), Basic.Ack):
            tags.append(request.method.delivery_tag)
    return tags


@pytest.fixture
def scripted():
    """Return a driver whose connections get these replies, and the server's end of each."""

    def make(*connections, status=""):
        clients, servers = [], []
        for replies in connections:
            client, server = map(cleanup.enter_context, socket.socketpair())
            server.sendall(encode(replies))
            clients.append(client)
            servers.append(server)
        node = StoreNode("rabbit", RabbitSettings(kind="rabbitmq"), tuple)
        node.open_socket = lambda _: clients.pop(0)
        node.execute = lambda *_: status
        node.run.nodes.append(node)
        return cleanup.enter_context(closing(RabbitDriver(node, 0.5))), servers

    with ExitStack() as cleanup:
        yield make


def test_confirmations_may_come_in_any_order(scripted):
    """One of them may also cover all earlier messages."""
    driver, _ = scripted([*LOGIN, Basic.Ack(3), Basic.Ack(2, multiple=True), Basic.Ack(4)])
    assert driver.send("queue", [b"a", b"b", b"c"]) == [None] * 3
    assert driver.send("queue", [b"d"]) == [None]


@pytest.mark.parametrize(
    ("replies", "kind"),
    [
        ([Basic.Ack(2)], TimeoutError),
        ([Basic.Nack(2, multiple=True)], OSError),
        ([*RETURNED, Basic.Ack(2, multiple=True)], OSError),
        ([*RETURNED, *RETURNED, Basic.Ack(2, multiple=True)], RefusedError),
    ],
)
def test_a_batch_is_refused_only_if_all_of_it_is_returned(scripted, replies, kind):
    """None of these batches counts as acknowledged."""
    driver, _ = scripted([*LOGIN, *replies])
    with pytest.raises(kind) as raised:
        driver.send("queue", [b"a", b"b"])
    assert raised.type is kind


def test_a_server_that_stops_reading_cannot_hold_a_producer(scripted):
    """That is how RabbitMQ blocks a connection."""
    driver, _ = scripted(LOGIN)
    with pytest.raises(TimeoutError):
        driver.send("queue", [bytes(100_000)] * 100)


def test_a_prefetched_message_is_neither_acknowledged_nor_dropped(scripted):
    """It arrives between `receive` and `acknowledge`."""
    driver, (server,) = scripted([*SUBSCRIBED, *delivery(1, b"first")])
    assert driver.receive("queue") == [Message(b"first")]
    server.sendall(encode(delivery(2, b"second")))
    driver.acknowledge("queue")
    assert acknowledged_tags(server) == [1]
    assert driver.receive("queue") == [Message(b"second")]


@pytest.mark.parametrize(
    "end",
    [
        Basic.Cancel("consumer"),
        spec.Channel.Close(406, "", 0, 0),
        spec.Connection.Close(320, "", 0, 0),
    ],
)
def test_a_consumer_resumes_without_its_old_tags(scripted, end):
    """On a new channel, an old tag would acknowledge a message that nobody has seen."""
    driver, (old, *new) = scripted(
        [*SUBSCRIBED, *delivery(7, b"first")], LOGIN, [*SUBSCRIBED, *delivery(1, b"again")]
    )
    driver.receive("queue")
    old.sendall(encode([end]))
    with pytest.raises(RefusedError):
        driver.acknowledge("queue")
    assert driver.receive("queue") == [Message(b"again")]
    assert not any(map(acknowledged_tags, new))


@pytest.mark.parametrize(
    ("reply", "kind", "text"),
    [
        (spec.Connection.Start(0, 9, {}, "EXTERNAL"), UnsupportedServerError, "EXTERNAL"),
        (spec.Connection.Close(403, "ACCESS_REFUSED", 0, 0), LoginError, "ACCESS_REFUSED"),
    ],
)
def test_a_failed_login_names_its_cause(scripted, reply, kind, text):
    """A missing mechanism is no wrong password."""
    driver, _ = scripted([reply])
    with pytest.raises(kind, match=text):
        driver.require_login()


@pytest.mark.parametrize(
    ("peer_status", "is_drained"),
    [("{answer, missing}", True), ("{answer, true, 5}", False), ("{problem, starting}", False)],
)
def test_a_queue_is_gone_only_if_all_nodes_say_so(scripted, peer_status, is_drained):
    """A node may not have learned of it yet."""
    driver, _ = scripted(PROBED, PROBED, status="{answer, missing}")
    peer, _ = scripted(PROBED, status=peer_status)
    driver.run.nodes.append(peer.node)
    answer = False
    with suppress(OSError):
        answer = driver.is_drained("queue")
    assert answer is is_drained


@pytest.mark.parametrize(
    ("counts", "reason"),
    [
        ("3,1,0,0", "only 1 of 3 nodes"),
        ("3,3,0,0", "`nodes` names 1"),
        ("1,1,1,0", "blocks publishers"),
        ("1,1,0,1", "replica"),
    ],
)
def test_a_node_that_answers_may_be_unhealthy(scripted, counts, reason):
    """The error says why."""
    driver, _ = scripted(PROBED, status=f"{{answer,{counts}}}")
    with pytest.raises(OSError, match=reason):
        driver.require_health()


def test_rabbitmqctl_replaces_a_tool_that_fails(scripted):
    """The failing one is tried only once."""
    driver, _ = scripted(PROBED)
    failed = []

    def execute(command, _):
        if "rabbitmqctl" not in command:
            failed.append(command)
            raise OSError("not found")
        return "{answer,false,0}"

    driver.node.execute = execute
    for _ in range(2):
        with pytest.raises(FollowerError):
            driver.require_leader_of("queue")
    assert len(failed) == 1


def test_only_the_server_is_recognised():
    """Its tools, and other programs in Erlang, have the same virtual machine."""
    machine = "/opt/erlang/lib/erlang/erts-15.2.7/bin/beam.smp -W w -- -home /var/lib/rabbitmq --"
    assert store_in([f"{machine} -noinput -s rabbit boot -boot start_sasl"]).kind == "rabbitmq"
    assert store_in([f"{machine} -run escript start -extra rabbitmqctl status"]) is None
