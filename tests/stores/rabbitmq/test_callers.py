"""A worker must come back to its broker."""

import pytest
from drafted_suite import Suite
from drafting import KILL

from straybit.backends.clock import LIVE

from .._live.services import adding, application

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

WORKER = """
import signal, time, pika
while True:
    try:
        channel = pika.BlockingConnection(pika.ConnectionParameters("rabbit")).channel()
    except (pika.exceptions.AMQPError, OSError):
        time.sleep(1)
        continue
    try:
        channel.queue_declare("jobs", durable=True)
        channel.basic_consume("jobs", print, auto_ack=True)
        channel.start_consuming()
    except pika.exceptions.AMQPError:
        signal.pause()
"""


def test_a_worker_must_reconnect(project):
    """It has no job, so only its subscription shows. straybit leaves it working."""
    suite = Suite(project, "rabbitmq-alone", adding(worker=application(WORKER)))
    assert "requests: {rabbit: [subscribe]}" in project.description.read_text()
    project.run("docker compose up --detach")

    output = suite.expect({KILL: "failed"}, "--straybit-budgets=recovered=30s")
    assert "the store had recovered, but worker did not work again" in output
    assert "worker has no subscription in rabbit" in output
    consumers = "docker compose exec rabbit rabbitmqctl list_consumers"
    assert LIVE.wait_until(lambda: "jobs" in project.run(consumers), 60)

    suite.change(("signal.pause()", "continue"))
    project.run("docker compose up --detach")
    suite.expect({KILL: "passed"})
