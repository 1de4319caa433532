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
import asyncio, time, redis.asyncio, redis.asyncio.retry, redis.backoff

async def main():
    nodes = [(f"sentinel-{n}", 26379) for n in (1, 2, 3)]
    retry = redis.asyncio.retry.Retry(redis.backoff.ConstantBackoff(1), retries=-1)
    client = redis.asyncio.Sentinel(nodes, socket_timeout=1).master_for("shop", retry=retry)
    while True:
        try:
            print(time.time(), await client.incr("visits"), flush=True)
            await client.blpop("jobs", timeout=0.5)  # only a request in flight has the bug
        except redis.RedisError as error:
            print(time.time(), error, flush=True)
            await asyncio.sleep(0.5)

asyncio.run(main())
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
    """https://github.com/redis/redis-py/issues/3874. Only the old primary's return would cure it."""
    shop = application(COUNTER, image=image_with("redis==7.1.0"))
    suite = Suite(project, "sentinel", adding(shop=shop))
    project.edit("wait_for_replicas: 0", "wait_for_replicas: 1")  # a kill may lose a write
    assert "requests: {redis: [" in project.description.read_text()
    output = suite.expect({KILL: "failed"}, "--straybit-budgets=recovered=30s")
    assert "another node took over, but shop did not follow in time" in output
