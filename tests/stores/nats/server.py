"""A cluster of two NATS servers with JetStream."""

import asyncio
from contextlib import contextmanager

import nats
from servers import free_port

from straybit.drivers.contract.samples import LARGE_BYTES
from straybit.drivers.contract.server import HOST, NAMES, MessageServer, Stored

from .._contract.programs import from_go
from .._contract.web import request

CONFIG = """
server_name: {name}
listen: "{host}:{port}"
http: "{host}:{monitor}"
jetstream {{ store_dir: data }}
cluster {{ name: shop, listen: "{host}:{route}", routes: ["nats://{host}:{peer}"] }}
"""
GROUP = "straybit"


class Nats(MessageServer):
    kind = "nats"

    def start(self):
        program = from_go("github.com/nats-io/nats-server/v2@v2.15.3") / "nats-server"
        routes = {name: free_port() for name in NAMES}
        self._monitors = {name: free_port() for name in NAMES}
        for name, peer in zip(NAMES, reversed(NAMES), strict=True):
            port = free_port()
            ports = {"monitor": self._monitors[name], "route": routes[name], "peer": routes[peer]}
            config = CONFIG.format(name=name, host=HOST, port=port, **ports)
            (self.folder / name / "nats.conf").write_text(config)
            self.add_node(name, port, [program, "-c", "nats.conf"])

    def ask(self, question):
        """Return what an async function makes of a client of JetStream."""

        async def connected():
            url = f"nats://{HOST}:{self.nodes[0].port}"
            async with await nats.connect(url, allow_reconnect=False) as client:
                return await question(client.jetstream(timeout=10))

        return asyncio.run(connected())

    def _monitor(self, node, path):
        return request(self._monitors[node.name], "GET", path)

    def require_ready(self):
        for node in self.nodes:
            assert self._monitor(node, "/jsz")["meta_cluster"]["leader"]
        streams = self.ask(lambda jetstream: jetstream.streams_info())
        assert all(stream.cluster.leader for stream in streams)

    def leader(self, name):
        async def find(jetstream):
            return (await jetstream.stream_info(name)).cluster.leader

        try:
            leader = self.ask(find)
        except nats.js.errors.NotFoundError:
            return self.nodes[0]
        return self.nodes[NAMES.index(leader)]

    def add_users_data(self, name):
        async def add(jetstream):
            await jetstream.add_stream(name=name, subjects=[name])
            await jetstream.publish(name, b"an order")

        self.ask(add)

    def inventory(self):
        streams = self.ask(lambda jetstream: jetstream.streams_info())
        return {stream.config.name: stream.state.messages for stream in streams}

    def messages(self, topic):
        async def read(jetstream):
            state = (await jetstream.stream_info(topic)).state
            numbers = range(1, state.last_seq + 1)
            return [await jetstream.get_msg(topic, number) for number in numbers]

        return [Stored(message.data, message.seq) for message in self.ask(read)]

    def backlog(self, topic):
        group = self.ask(lambda jetstream: jetstream.consumer_info(topic, GROUP))
        return group.num_pending + group.num_ack_pending

    @contextmanager
    def reading_alone(self, node):
        """A reader needs both servers to be placed. So this counts what the peer sends.

        That placement takes a few kB, and the contract reads a large message.
        """
        before = self._bytes_from_peer(node)
        yield
        passed_on = self._bytes_from_peer(node) - before
        assert passed_on < LARGE_BYTES, "a local read must not need the peer"

    def _bytes_from_peer(self, node):
        return sum(route["in_bytes"] for route in self._monitor(node, "/routez")["routes"])
