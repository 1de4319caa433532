"""The drafted suite follows the user's own queues, and counts their messages."""

import pika
import pytest
from drafted_suite import expect_verdicts
from drafting import ROLL, prepare

from straybit.drivers.contract.checks import retry

from .._live.containers import Container

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def add_queue(project, name, *, delivery_mode=2, **settings):
    def fill():
        host = Container(project.name, "rabbit").address()
        with pika.BlockingConnection(pika.ConnectionParameters(host)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare(name, **settings)
            for _ in range(10):
                channel.basic_publish(
                    "", name, b"a job", pika.BasicProperties(delivery_mode=delivery_mode)
                )

    retry(fill, (pika.exceptions.AMQPConnectionError,), 300)


@pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated")
def test_a_roll_takes_transient_queues_and_messages(project):
    """The durable queues pass, and one that deletes itself does not count."""
    project.start(prepare(project, "rabbitmq-alone"))
    add_queue(project, "jobs")
    add_queue(project, "mails", durable=True, delivery_mode=1)
    add_queue(project, "orders", durable=True)
    add_queue(project, "payments", durable=True, arguments={"x-queue-type": "quorum"})
    add_queue(project, "events", durable=True, arguments={"x-queue-type": "stream"})
    assert "the queue jobs is transient" in project.init()

    output = expect_verdicts(project, {ROLL: "failed"}, "--straybit-budgets=recovered=45s")
    assert "your queue jobs is gone, with 10 messages" in output
    assert "your queue mails has lost 10 of 10 messages" in output
    assert "`persistent` is false as for the queue jobs" in output

    for name in ("jobs", "mails"):
        project.run(f"docker compose exec -T rabbit rabbitmqctl delete_queue {name}")
    add_queue(project, "replies", auto_delete=True)
    assert "counted 20 messages" in expect_verdicts(project, {ROLL: "passed"})
