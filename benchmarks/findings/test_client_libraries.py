"""Published bugs of client libraries, each in a small application with an unedited draft."""

import subprocess

from drafted_suite import Suite
from drafting import KILL
from tests.stores._live.services import adding, application

CONSUMER = """
import asyncio, gc, aio_pika

async def subscribe(channel):
    queue = await channel.declare_queue("jobs", durable=True, arguments={"x-queue-type": "quorum"})
    await queue.consume(lambda message: message.ack())

async def main():
    while True:
        try:
            connection = await aio_pika.connect_robust("amqp://guest:guest@rabbit")
            break
        except Exception:
            await asyncio.sleep(2)
    channel = await connection.channel()
    await subscribe(channel)
    gc.collect()
    await asyncio.Future()

asyncio.run(main())
"""
COUNTER = """
import time, redis, redis.backoff, redis.retry
sentinels = redis.Sentinel([(f"sentinel-{n}", 26379) for n in (1, 2, 3)], socket_timeout=1)
retry = redis.retry.Retry(redis.backoff.ConstantBackoff(1), retries=-1)
client = sentinels.master_for("shop", retry=retry)
while True:
    try:
        print(time.time(), client.incr("visits"), flush=True)
    except redis.RedisError as error:
        print(time.time(), error, flush=True)
    time.sleep(0.5)
"""


def image_with(requirement):
    tag = f"straybit-findings:{requirement.replace('==', '-')}"
    recipe = f"FROM python:3.11-slim-bookworm\nRUN pip install {requirement}"
    subprocess.run(["docker", "build", "-qt", tag, "-"], input=recipe, text=True, check=True)
    return tag


def test_aio_pika_forgets_a_consumer(project):
    """https://github.com/mosquito/aio-pika/issues/626. The application drops its queue object."""
    affected, older = image_with("aio-pika==9.4.1"), image_with("aio-pika==9.0.7")
    suite = Suite(project, "rabbitmq-alone", adding(worker=application(CONSUMER, image=affected)))
    output = suite.expect({KILL: "failed"}, "--straybit-budgets=recovered=45s")
    assert "the store had recovered, but worker did not work again" in output

    suite.change((affected, older))
    suite.expect({KILL: "passed"})


def test_redis_py_retries_the_dead_primary(project):
    """https://github.com/redis/redis-py/issues/3874. The draft misses it.

    The old primary returns before the callers are checked, and its READONLY ends the retries.
    """
    shop = application(COUNTER, image=image_with("redis==7.1.0"))
    suite = Suite(project, "sentinel", adding(shop=shop))
    project.edit("wait_for_replicas: 0", "wait_for_replicas: 1")  # a kill may lose a write
    assert "requests: {redis: [write]}" in project.description.read_text()
    suite.expect({KILL: "passed"})
