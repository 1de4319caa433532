"""Three members of etcd.

Clients talk to a follower, so that their requests travel to the leader and back.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Iterator

from straybit.systems.clients import HOST, JsonClient
from straybit.systems.history import Contents, StoredValue
from straybit.systems.programs import Program
from straybit.systems.replicated import Replicated
from straybit.target import Answer

EVERYTHING = {"key": "AA==", "range_end": "AA=="}
ERRORS = (
    r'"level":"(error|fatal|panic)"|^panic|"level":"warn".*(proto: '
    r"|CORRUPT|different hash|failed to parse)"
)
DATA = (
    "proposal=put",
    "proposal=delete",
    "entries=put",
    "entries=delete",
    "entries=empty",
    "append_reply",
)
OTHERS = (
    "heartbeat",
    "heartbeat_reply",
    "read_index",
    "read_index_reply",
    "keepalive",
    "msgapp_keepalive",
)


class Etcd(Replicated):
    """See the module. Settings are options of `etcd`."""

    program = Program(("etcd",), "apt install etcd-server, or brew install etcd", (3, 4, 10), 3)
    servers = ("etcd-1", "etcd-2", "etcd-3")
    wires = ("straybit.systems.wires.etcd_raft:WIRE",)
    usual = tuple(f"any:any/down/{kind}" for kind in (*DATA, *OTHERS))
    rare = tuple(f"any:any/down/{kind}" for kind in ("timeout_now", "vote", "vote_reply", "append"))
    rejoining = ("any:etcd-1/up/request=GET+/raft/stream/@", "any:any/down/reply=GET+/raft/probing")
    lanes = 5

    def launch(self) -> None:
        """Keep the data on disk: each member reserves 128 MB for its log,
        which takes long in memory.
        """
        host, self.clients = self.backend, self.connect(JsonClient)
        ports = {name: host.port() for name in self.servers}
        urls = {
            name: "http://{}:{}".format(*host.link(f"any:{name}", (HOST, ports[name]), "etcd-raft"))
            for name in ports
        }
        for name, client in self.clients.items():
            options = {
                **{
                    "name": name,
                    "data-dir": host.home / name,
                    "logger": "zap",
                    "unsafe-no-fsync": "true",
                },
                **dict.fromkeys(
                    ("listen-client-urls", "advertise-client-urls"), f"http://{HOST}:{client.port}"
                ),
                **{
                    "listen-peer-urls": f"http://{HOST}:{ports[name]}",
                    "initial-advertise-peer-urls": urls[name],
                },
                "initial-cluster": ",".join(map("=".join, urls.items())),
                **self.settings,
            }
            words = [f"--{key}={value}" for key, value in options.items()]
            host.run(name, [self.program.path, *words], env={"GOMAXPROCS": "1"}, errors=ERRORS)

    def problems(self) -> Iterator[str]:
        """Find the leader and a follower."""
        states = {
            client: client.ask("/v3/maintenance/status", {}) for client in self.clients.values()
        }
        self.ids = {client: state["header"]["member_id"] for client, state in states.items()}
        leaders = {state.get("leader") for state in states.values()}
        self.follower, _, self.leader = sorted(
            states, key=lambda client: self.ids[client] in leaders
        )
        if leaders != {self.ids[self.leader]}:
            yield "the members do not agree on a leader"

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        body = {
            name: b64encode(text.encode()).decode()
            for name, text in (("key", key), ("value", value))
            if text
        }
        self.follower.ask("/v3/kv/deleterange" if value is None else "/v3/kv/put", body)

    def read(self, server: str) -> Contents:
        """Use a serializable read, which involves no other member."""
        rows = (
            self.clients[server]
            .ask("/v3/kv/range", {**EVERYTHING, "serializable": True})
            .get("kvs", ())
        )
        return {
            _text(r["key"]): StoredValue(_text(r.get("value", "")), f"revision {r['mod_revision']}")
            for r in rows
        }

    def use(self) -> Iterator[Answer]:
        """Make an ordinary read, for
        which the follower asks the leader how far the log is committed.
        """
        self.follower.ask("/v3/kv/range", EVERYTHING)
        yield Answer(request="a read")

    def rearrange(self) -> None:
        """Make the follower the leader."""
        self.leader.ask(
            "/v3/maintenance/transfer-leadership", {"targetID": self.ids[self.follower]}
        )


def _text(encoded: str) -> str:
    return b64decode(encoded).decode("latin-1")
