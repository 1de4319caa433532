"""A real RabbitMQ tells lost messages from those that a consumer or an expiry has taken."""

import os
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pika
import pytest
from brokers import rabbitmq_program, rabbitmq_variables, running
from servers import free_port, program

from straybit.drivers.contract.checks import eventually

from .._driven.fixtures import cleanup, driven  # noqa: F401 - fixtures

pytestmark = [
    pytest.mark.fetched,
    pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated"),
]


@contextmanager
def rabbitmq(variables):
    with running([program("epmd", "erlang-base")], int(variables["ERL_EPMD_PORT"]), variables):
        port = int(variables["RABBITMQ_NODE_PORT"])
        with running([rabbitmq_program("rabbitmq-server")], port, variables) as address:
            yield address


def test_only_messages_that_nobody_has_taken_are_lost(driven, cleanup, tmp_path):  # noqa: F811
    """All queues are durable, and all end up empty. One consumer has already left again."""
    variables = rabbitmq_variables(tmp_path, free_port(), epmd_port=free_port())
    store = driven(rabbitmq(variables), kind="rabbitmq")
    path = f"{Path(rabbitmq_program('rabbitmqctl')).parent}:{os.environ['PATH']}"
    environment = {**os.environ, **variables, "PATH": path}

    def execute(command, timeout_s):
        try:
            return subprocess.check_output(["sh", "-c", command], env=environment, text=True)
        except subprocess.SubprocessError as error:
            raise OSError(str(error)) from None

    store.node.execute = execute
    parameters = pika.ConnectionParameters(*store.node.address(), heartbeat=0)
    channel = cleanup.enter_context(pika.BlockingConnection(parameters)).channel()
    channel.confirm_delivery()
    kinds = dict.fromkeys(["lost", "fetched", "consumed"], "classic")
    kinds |= dict.fromkeys(["lost-quorum", "worked-quorum"], "quorum")
    for name, kind in kinds.items():
        channel.queue_declare(name, durable=True, arguments={"x-queue-type": kind})
        channel.basic_publish("", name, b"a job", pika.BasicProperties(delivery_mode=2))

    def expect_listed():
        survey = store.survey()
        assert len(survey.datasets) == len(kinds), survey

    eventually(expect_listed)
    judge = store.begin_trial()
    channel.queue_purge("lost")
    channel.queue_purge("lost-quorum")
    channel.basic_get("fetched", auto_ack=True)
    next(channel.consume("consumed", auto_ack=True))
    channel.cancel()
    next(channel.consume("worked-quorum", auto_ack=True))

    def expect_lost(*names):
        loss = "has lost 1 of 1 message after the start of web, which nothing explains"
        assert judge() == dict.fromkeys(names, loss)

    eventually(lambda: expect_lost("lost", "lost-quorum"))
