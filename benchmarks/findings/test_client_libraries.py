"""Published bugs of client libraries, each in a small application with an unedited draft."""

import subprocess

from drafted_suite import Suite
from drafting import KILL, ROLL
from tests.stores._live.services import adding, application, with_config

CONSUMER = """
import asyncio, gc, aio_pika

async def subscribe(channel):
    queue = await channel.declare_queue("jobs", durable=True, arguments={"x-queue-type": "quorum"})
    await queue.consume(lambda message: message.ack())
    return queue

async def main():
    while True:
        try:
            connection = await aio_pika.connect_robust("URL")
            break
        except Exception:
            await asyncio.sleep(2)
    channel = await connection.channel()
    queue = await subscribe(channel)
    gc.collect()
    await asyncio.Future()

asyncio.run(main())
"""
HAPROXY = """
listen amqp
  bind :5672
  timeout connect 2s
  timeout client 3h
  timeout server 3h
  default-server check inter 1s
  server rabbit-1 rabbit-1:5672
  server rabbit-2 rabbit-2:5672
  server rabbit-3 rabbit-3:5672
"""


def image_with(requirement):
    tag = f"straybit-findings:{requirement.replace('==', '-')}"
    recipe = f"FROM python:3.11-slim-bookworm\nRUN pip install {requirement}"
    subprocess.run(["docker", "build", "-qt", tag, "-"], input=recipe, text=True, check=True)
    return tag


def expect_twins(project, store, source, versions, tests, **more):
    """The draft for the affected version fails, and passes on the other one."""
    affected, other = map(image_with, versions)
    suite = Suite(project, store, adding(worker=application(source, image=affected), **more))
    print(suite.output_of_init, project.description.read_text())
    output = suite.expect({tests[-1]: "failed"}, "--straybit-budgets=recovered=45s")
    assert "the store had recovered, but worker did not work again" in output
    suite.change((affected, other))
    suite.expect(dict.fromkeys(tests, "passed"))


def test_aio_pika_does_not_reconnect(project):
    """https://github.com/mosquito/aio-pika/issues/505. Only a roll is sure to hit its node."""
    source = CONSUMER.replace("URL", "amqp://shop:tulip-7Hq2@haproxy")
    haproxy = with_config("exec haproxy -f /tmp/config", HAPROXY)
    haproxy["depends_on"] = ["rabbit-1", "rabbit-2", "rabbit-3"]
    versions = ["aio-pika==8.2.4", "aio-pika==9.4.1"]
    expect_twins(project, "rabbitmq", source, versions, [KILL, ROLL], haproxy=haproxy)


def test_aio_pika_forgets_a_consumer(project):
    """https://github.com/mosquito/aio-pika/issues/626. The application drops its queue object."""
    source = CONSUMER.replace("URL", "amqp://guest:guest@rabbit").replace(
        "queue = await s", "await s"
    )
    versions = ["aio-pika==9.4.1", "aio-pika==9.0.7"]
    expect_twins(project, "rabbitmq-alone", source, versions, [KILL])
