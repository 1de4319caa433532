"""The drafted suite follows the user's own streams, and checks them."""

import asyncio

import nats
import pytest
from drafted_suite import expect_verdicts
from drafting import FAILOVER, PASSWORD, ROLL, prepare

from straybit.drivers.contract.checks import retry

from .._live.busy import expect_no_alarm
from .._live.containers import Container

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def ask(host, work):
    async def connected():
        login = {"user": "shop", "password": PASSWORD, "max_reconnect_attempts": 1}
        async with nats.NATS() as client:  # `nats.connect` leaks its socket if it fails
            await client.connect(host, allow_reconnect=False, **login)
            return await work(client.jetstream(timeout=2))

    return asyncio.run(connected())


def add_stream(project, name, **settings):
    async def fill(streams):
        await streams.add_stream(name=name, subjects=[name], **settings)
        for number in range(100):
            await streams.publish(name, b"an order", headers={"Nats-Msg-Id": str(number)})

    retry(lambda: ask(Container(project.name, "nats-1").address(), fill), (Exception,), 120)


def test_a_roll_empties_a_stream_in_memory(project):
    """A failover still has replicated data. With only a safe stream left, the roll passes."""
    project.start(prepare(project, "nats"))
    add_stream(project, "ORDERS", storage="memory")
    add_stream(project, "SAFE", num_replicas=3)
    project.init()
    assert "Now that is memory, as for the stream ORDERS" in project.description.read_text()

    output = expect_verdicts(project, {ROLL: "failed", FAILOVER: "passed"})
    assert "Likely cause: your stream ORDERS is in memory" in output
    assert "your stream SAFE has" not in output

    project.edit("check_own_data: true", "check_own_data: true\n      exempt: [ORD*]")
    assert "100 messages of your stream SAFE" in expect_verdicts(project, {ROLL: "passed"})


def test_a_busy_application_raises_no_alarm(project):
    """Its messages expire, are consumed, and are purged."""
    server = {"image": "straybit-store:nats", "command": "--jetstream --store_dir /data"}
    project.write({"nats-1": {**server, "volumes": ["/data"]}})
    project.run("docker compose up --detach")
    add_stream(project, "JOBS", retention="workqueue")
    add_stream(project, "EVENTS", max_age=3, duplicate_window=1)
    add_stream(project, "ORDERS")
    project.init(in_place=True)
    host = Container(project.name, "nats-1").address()

    async def work(streams):
        for name in ("JOBS", "EVENTS", "ORDERS"):
            await streams.publish(name, b"an order")
        await streams.purge_stream("ORDERS", keep=50)
        for message in await (await streams.pull_subscribe("JOBS", "worker")).fetch():
            await message.ack()

    output = expect_no_alarm(
        project, lambda _: ask(host, work), ['Restart("nats-1")', 'Kill("nats-1")']
    )
    assert "cannot tell whether that is harm" not in output
