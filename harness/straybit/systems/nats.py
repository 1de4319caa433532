"""Three NATS servers with one stream of JetStream on all of them.

The client talks to a follower.
"""

from __future__ import annotations

import json
import struct
from collections.abc import Iterator
from typing import Any

from straybit.systems.clients import HOST, JsonClient, NatsClient
from straybit.systems.history import Contents, StoredValue
from straybit.systems.programs import Program
from straybit.systems.replicated import Replicated
from straybit.target import Answer

STREAM = {"name": "ORDERS", "subjects": ["orders.*"], "num_replicas": 3}
RECORD = struct.Struct("<IQqH")
"""The header of a message in a stream's file:
size, sequence number, time, and length of the subject.
"""
RAFT = (
    "append=stream+message",
    "append=stream+heartbeat",
    "append_reply=stream",
    "append=meta+heartbeat",
    "append_reply=meta",
)
ROUTED = ("message=@+orders.@", "message=@+reply.@", "subscribe=@+reply.@", "unsubscribe=@+reply.@")


class Nats(Replicated):
    """See the module. Settings are lines of the configuration file."""

    program = Program(
        ("nats-server", "/usr/sbin/nats-server"),
        "apt install, or brew install, nats-server",
        (2, 9),
        2,
    )
    servers = ("nats-1", "nats-2", "nats-3")
    wires = ("straybit.systems.wires.nats_route:WIRE",)
    usual = tuple(f"any:any/up/{kind}" for kind in (*RAFT, *ROUTED))
    rare = tuple(f"any:any/up/{kind}" for kind in ("vote=stream", "vote_reply=stream"))
    rejoining = tuple(f"any:any/up/{kind}" for kind in ("connect", "info", "ping", "pong"))
    can_change, lanes, recovery_s = False, 8, 12.0  # an election may begin only after 9 s
    follower = ""

    def launch(self) -> None:
        """See Replicated.

        Newer servers would compress, and open several connections to each other.
        """
        host, self.clients, self.monitors = (
            self.backend,
            self.connect(NatsClient),
            self.connect(JsonClient),
        )
        self.acks: list[dict[str, Any]] = []
        ports = {name: host.port() for name in self.servers}
        routes = {
            name: "{}:{}".format(*host.link(f"any:{name}", (HOST, ports[name]), "nats-route"))
            for name in ports
        }
        for name in self.servers:
            cluster = {
                "name": "shop",
                "listen": f"{HOST}:{ports[name]}",
                "advertise": routes[name],
                "no_advertise": True,
            }
            cluster["routes"] = [
                f"nats://{address}" for other, address in routes.items() if other != name
            ]
            cluster |= (
                {"pool_size": -1, "compression": "off"} if self.program.version >= (2, 10) else {}
            )
            options = {
                "server_name": name,
                "cluster": cluster,
                "jetstream": {"store_dir": str(host.folder / name)},
            }
            options |= {
                "listen": f"{HOST}:{self.clients[name].port}",
                "http": f"{HOST}:{self.monitors[name].port}",
            }
            lines = {**{key: json.dumps(value) for key, value in options.items()}, **self.settings}
            config = host.folder / f"{name}.conf"
            config.write_text("".join(f"{key}: {value}\n" for key, value in lines.items()))
            host.run(
                name,
                [self.program.path, "-c", str(config)],
                errors=r"\[(ERR|FTL)\]|\[WRN\] (RAFT|Error)|^panic",
            )

    def problems(self) -> Iterator[str]:
        """Create the stream as soon as that is possible, and find a follower."""
        states = [monitor.ask("/jsz?streams=true") for monitor in self.monitors.values()]
        accounts = [one for state in states for one in state.get("account_details") or ()]
        streams = [one for account in accounts for one in account.get("stream_detail", ())]
        leaders = [one.get("cluster", {}).get("leader") for one in streams]
        if not (streams or self.follower) and all(
            state.get("meta_cluster", {}).get("leader") for state in states
        ):
            self.clients["nats-1"].ask("$JS.API.STREAM.CREATE.ORDERS", json.dumps(STREAM))
        if any(leaders.count(name) == len(self.servers) for name in self.servers):
            self.follower = min({*self.servers} - {*leaders})
        else:
            yield "the servers do not agree on a leader of the stream"

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        self.acks.append(self.clients[self.follower].ask(f"orders.{key}", value or ""))

    def use(self) -> Iterator[Answer]:
        """Compare the acknowledgements of the last two writes."""
        if self.acks[-2] != (right := {**self.acks[-1], "seq": self.acks[-1].get("seq", 0) - 1}):
            yield Answer(
                request="",
                wrong=f"a write was acknowledged with {self.acks[-2]} instead of {right}",
            )

    def read(self, server: str) -> Contents:
        """Read the server's files: a client cannot choose which server answers it."""
        found = {}
        for path in (self.backend.folder / server).glob("jetstream/*/streams/ORDERS/msgs/*.blk"):
            data = path.read_bytes()
            while len(data) > RECORD.size and 0 < (
                size := int.from_bytes(data[:3], "little")
            ) <= len(data):
                _, sequence, time, length = RECORD.unpack_from(data)
                text, data = data[RECORD.size : size - 8].decode("latin-1"), data[size:]
                if length:  # otherwise it marks a deleted message
                    key = text[:length].removeprefix("orders.")
                    found[key] = StoredValue(text[length:], f"number {sequence}, time {time}")
        return found

    def rearrange(self) -> None:
        """Ask the stream's leader to step down."""
        self.clients[self.follower].ask("$JS.API.STREAM.LEADER.STEPDOWN.ORDERS")
