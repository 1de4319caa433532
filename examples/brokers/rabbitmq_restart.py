"""Count the confirmed messages that RabbitMQ has after a kill. It needs only pika and Docker.

    python rabbitmq_restart.py IMAGE

It starts its own container on an internal network, so it must run on the host of the engine.
"""

import logging
import secrets
import subprocess
import sys
import time
from contextlib import ExitStack

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPConnectionError

MESSAGES = 500
START_TIMEOUT_S = 120
QUEUES = {  # the type of each durable queue, and the delivery mode of its messages
    "classic, transient": ("classic", 1),
    "classic, persistent": ("classic", 2),
    "quorum": ("quorum", 2),
}


def docker(*arguments: str) -> str:
    """Return the output of a command."""
    return subprocess.check_output(["docker", *arguments], text=True).strip()


def connect(container: str) -> BlockingChannel:
    """Wait until the server has started."""
    template = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"
    server = pika.ConnectionParameters(docker("inspect", "--format", template, container))
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            return pika.BlockingConnection(server).channel()
        except AMQPConnectionError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


def fill(channel: BlockingChannel) -> None:
    """Each publication returns only when the server has confirmed it."""
    channel.confirm_delivery()
    for queue, (queue_type, _) in QUEUES.items():
        channel.queue_declare(queue, durable=True, arguments={"x-queue-type": queue_type})
    for number in range(MESSAGES):
        for queue, (_, mode) in QUEUES.items():
            properties = pika.BasicProperties(delivery_mode=mode)
            channel.basic_publish("", queue, str(number), properties, mandatory=True)


def count(channel: BlockingChannel, queue: str) -> int:
    """Take messages until the server says that the queue is empty."""
    bodies = set()
    while body := channel.basic_get(queue, auto_ack=True)[2]:
        bodies.add(body)
    return len(bodies)


def main(image: str) -> None:
    """Print one line for each queue."""
    logging.disable()
    name = f"rabbitmq-restart-{secrets.token_hex(4)}"
    with ExitStack() as cleanup:
        docker("network", "create", "--internal", name)
        cleanup.callback(docker, "network", "rm", name)
        docker("run", "--detach", f"--name={name}", f"--network={name}", "--dns=127.0.0.1", image)
        cleanup.callback(docker, "rm", "--force", "--volumes", name)

        fill(connect(name))
        docker("kill", name)
        docker("start", name)
        channel = connect(name)
        for queue in QUEUES:
            print(f"{queue}: lost {MESSAGES - count(channel, queue)} of {MESSAGES}")


if __name__ == "__main__":
    main(sys.argv[1])
