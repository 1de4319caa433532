"""Three NATS servers that replicate one JetStream stream.

The client talks to a follower.
"""

from __future__ import annotations

import json
import struct
from collections.abc import Iterator
from typing import Any

from straybit.search.systems.clients import HOST, JsonClient, NatsClient
from straybit.search.systems.history import Contents, StoredValue
from straybit.search.systems.programs import Program
from straybit.search.systems.replicated import Replicated
from straybit.target import Answer

STREAM = {"name": "ORDERS", "subjects": ["orders.*"], "num_replicas": 3}
RECORD_HEADER = struct.Struct("<IQqH")
"""The header of a message in a stream's file: size, sequence number, time, subject length."""
RECORD_HASH_BYTES = 8
ERRORS = r"\[(ERR|FTL)\]|\[WRN\] (RAFT|Error)|^panic"
RAFT_MESSAGES = (
    "append=stream+message",
    "append=stream+heartbeat",
    "append_reply=stream",
    "append=meta+heartbeat",
    "append_reply=meta",
)
ROUTED_MESSAGES = (
    "message=@+orders.@",
    "message=@+reply.@",
    "subscribe=@+reply.@",
    "unsubscribe=@+reply.@",
)


class Nats(Replicated):
    """A cluster of NATS. Settings are lines of the configuration file."""

    program = Program(
        ("nats-server", "/usr/sbin/nats-server"),
        "apt install, or brew install, nats-server",
        oldest=(2, 9),
        newest=2,
    )
    servers = ("nats-1", "nats-2", "nats-3")
    usual = tuple(f"any:any/up/{kind}" for kind in (*RAFT_MESSAGES, *ROUTED_MESSAGES))
    rare = tuple(f"any:any/up/{kind}" for kind in ("vote=stream", "vote_reply=stream"))
    rejoining = tuple(f"any:any/up/{kind}" for kind in ("connect", "info", "ping", "pong"))
    can_change = False
    lanes = 8
    recovery_s = 12.0  # an election may begin only after 9 s
    follower = ""

    def launch(self) -> None:
        """Start the servers."""
        host = self.backend
        self.clients = self.connect(NatsClient)
        self.monitors = self.connect(JsonClient)
        self.acks: list[dict[str, Any]] = []
        ports = {name: host.port() for name in self.servers}
        routes = {}
        for name, port in ports.items():
            proxy_host, proxy_port = host.link(f"any:{name}", (HOST, port), "nats-route")
            routes[name] = f"{proxy_host}:{proxy_port}"

        for name in self.servers:
            config = host.folder / f"{name}.conf"
            config.write_text(self._configure(name, ports[name], routes))
            host.run(name, [self.program.path, "-c", str(config)], errors=ERRORS)

    def _configure(self, name: str, cluster_port: int, routes: dict[str, str]) -> str:
        """Return the configuration file of a server."""
        cluster = {
            "name": "shop",
            "listen": f"{HOST}:{cluster_port}",
            "advertise": routes[name],
            "no_advertise": True,
            "routes": [f"nats://{address}" for peer, address in routes.items() if peer != name],
        }
        if self.program.version >= (2, 10):
            # Turn off route compression and connection pooling, which newer servers default to.
            cluster |= {"pool_size": -1, "compression": "off"}
        options = {
            "server_name": name,
            "cluster": cluster,
            "jetstream": {"store_dir": str(self.backend.folder / name)},
            "listen": f"{HOST}:{self.clients[name].port}",
            "http": f"{HOST}:{self.monitors[name].port}",
        }
        lines = {key: json.dumps(value) for key, value in options.items()}
        lines.update(self.settings)
        return "".join(f"{key}: {value}\n" for key, value in lines.items())

    def problems(self) -> Iterator[str]:
        """Yield a problem unless all servers agree on the stream's leader.

        Also create the stream once the cluster is ready, and choose a follower.
        """
        states = [monitor.ask("/jsz?streams=true") for monitor in self.monitors.values()]
        streams = []
        for state in states:
            for account in state.get("account_details") or ():
                streams += account.get("stream_detail", ())

        is_ready = all(state.get("meta_cluster", {}).get("leader") for state in states)
        if is_ready and not streams and not self.follower:
            self.clients["nats-1"].ask("$JS.API.STREAM.CREATE.ORDERS", json.dumps(STREAM))

        leaders = [stream.get("cluster", {}).get("leader") for stream in streams]
        if any(leaders.count(name) == len(self.servers) for name in self.servers):
            self.follower = min(set(self.servers) - set(leaders))
        else:
            yield "the servers do not agree on a leader of the stream"

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        self.acks.append(self.clients[self.follower].ask(f"orders.{key}", value or ""))

    def use(self) -> Iterator[Answer]:
        """Compare the acknowledgements of the last two writes."""
        previous, last = self.acks[-2:]
        expected = {**last, "seq": last.get("seq", 0) - 1}
        if previous != expected:
            wrong = f"a write was acknowledged with {previous} instead of {expected}"
            yield Answer(request="", wrong=wrong)

    def read(self, server: str) -> Contents:
        """Read the server's files directly, because a client cannot choose which server replies."""
        contents: dict[str, StoredValue] = {}
        for path in (self.backend.folder / server).glob("jetstream/*/streams/ORDERS/msgs/*.blk"):
            contents.update(_read_block(path.read_bytes()))
        return contents

    def rearrange(self) -> None:
        """Ask the stream's leader to step down."""
        self.clients[self.follower].ask("$JS.API.STREAM.LEADER.STEPDOWN.ORDERS")


def _read_block(data: bytes) -> Iterator[tuple[str, StoredValue]]:
    """Yield the key and the value of each complete message in a file of a stream."""
    while len(data) > RECORD_HEADER.size:
        size = int.from_bytes(data[:3], "little")  # the fourth byte has flags
        if not 0 < size <= len(data):
            return
        _, sequence, time, subject_length = RECORD_HEADER.unpack_from(data)
        text = data[RECORD_HEADER.size : size - RECORD_HASH_BYTES].decode("latin-1")
        data = data[size:]
        if subject_length:  # otherwise the record marks a deleted message
            key = text[:subject_length].removeprefix("orders.")
            yield key, StoredValue(text[subject_length:], f"number {sequence}, time {time}")
