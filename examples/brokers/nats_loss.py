"""Show without straybit which acknowledged messages three NATS servers lose.

    python nats_loss.py IMAGE memory kill    kill all servers
    python nats_loss.py IMAGE file kill
    python nats_loss.py IMAGE file cut       cut the leader off from its peers
    python nats_loss.py IMAGE file rot       flip a bit in a file of the leader

Afterwards, each server becomes the leader in turn, and is asked for each message.
It needs a Docker engine on this machine.
"""

import asyncio
import itertools
import os
import sys
from contextlib import ExitStack, suppress

import docker
import nats
from nats.js.errors import NotFoundError
from tenacity import retry, stop_after_delay, wait_fixed

NAMES = ["a", "b", "c"]
FOLDER = "/data/jetstream/$G/streams/orders/msgs"
patiently = retry(stop=stop_after_delay(90), wait=wait_fixed(0.5), reraise=True)


class Cluster:
    def __init__(self, image, cleanup):
        engine = docker.from_env()
        self.peers, self.clients = (
            engine.networks.create(f"nats-{name}-{os.getpid()}", internal=True)
            for name in ("peers", "clients")
        )
        cleanup.callback(self.peers.remove)
        cleanup.callback(self.clients.remove)
        routes = ",".join(f"nats://{name}:6222" for name in NAMES)
        self.servers = {}
        for name in NAMES:
            server = self.servers[name] = engine.containers.create(
                image,
                f"-js -sd /data -n {name} --cluster_name shop --cluster nats://0.0.0.0:6222 "
                f"--cluster_advertise {name}:6222 --routes {routes}",
                entrypoint="nats-server",
                network=self.clients.name,
                dns=["127.0.0.1"],
            )
            cleanup.callback(server.remove, force=True, v=True)
            self.peers.connect(server, aliases=[name])
            server.start()

    @patiently
    async def connect(self, name):
        server = self.servers[name]
        server.reload()
        address = server.attrs["NetworkSettings"]["Networks"][self.clients.name]["IPAddress"]
        return await nats.connect(f"nats://{address}:4222", allow_reconnect=False, error_cb=ignore)


async def ignore(error):
    pass


class Producer:
    def __init__(self):
        self.numbers = itertools.count()
        self.acknowledged = []

    async def send(self, client):
        value = b"order-%06d" % next(self.numbers)
        reply = await client.jetstream().publish("orders", value, timeout=1)
        self.acknowledged.append((reply.seq, value))

    async def send_many(self, client):
        await asyncio.gather(*(self.send(client) for _ in range(50)), return_exceptions=True)


@patiently
async def find_leader(client):
    leader = (await client.jetstream(timeout=2).stream_info("orders")).cluster.leader
    assert leader, "the stream has no leader"
    return leader


@patiently
async def make_leader(client, name):
    if await find_leader(client) != name:
        await client.request("$JS.API.STREAM.LEADER.STEPDOWN.orders", timeout=2)
        raise TimeoutError(f"{name} does not become the leader")


@patiently
async def read(client, sequence):
    with suppress(NotFoundError):
        return (await client.jetstream(timeout=2).get_msg("orders", sequence)).data


async def kill(cluster, leader, producer):
    for server in cluster.servers.values():
        server.kill()
    for server in cluster.servers.values():
        server.wait()
        server.start()


async def cut(cluster, leader, producer):
    old = await cluster.connect(leader)
    other = await cluster.connect(min(set(NAMES) - {leader}))
    cluster.peers.disconnect(cluster.servers[leader])
    await producer.send_many(old)
    await patiently(producer.send)(other)
    await producer.send_many(other)
    cluster.peers.connect(cluster.servers[leader], aliases=[leader])
    await patiently(producer.send)(old)


async def rot(cluster, leader, producer):
    server = cluster.servers[leader]
    server.stop()
    archive = b"".join(server.get_archive(f"{FOLDER}/1.blk")[0])
    assert b"order-000010" in archive
    server.put_archive(FOLDER, archive.replace(b"order-000010", b"order-100010"))
    server.start()


async def main(cluster, storage, fault):
    client, producer = await cluster.connect("a"), Producer()
    await patiently(client.jetstream().add_stream)(name="orders", storage=storage, num_replicas=3)
    leader = await find_leader(client)
    await producer.send_many(client)
    print(f"the leader was {leader}")
    await {"kill": kill, "cut": cut, "rot": rot}[fault](cluster, leader, producer)

    for name in NAMES:
        client = await cluster.connect(name)
        await make_leader(client, name)
        owed = producer.acknowledged
        lost = [value for sequence, value in owed if await read(client, sequence) != value]
        print(f"{name} lacks {len(lost)} of {len(owed)} acknowledged messages at their places")


if __name__ == "__main__":
    with ExitStack() as cleanup:
        asyncio.run(main(Cluster(sys.argv[1], cleanup), *sys.argv[2:]))
