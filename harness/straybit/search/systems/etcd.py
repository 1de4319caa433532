"""A three-member etcd cluster.

Clients talk to a follower, so that their requests travel to the leader and back.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Iterator

from straybit.search.systems.clients import HOST, EtcdClient
from straybit.search.systems.history import Contents, StoredValue
from straybit.search.systems.programs import Program
from straybit.search.systems.replicated import Replicated
from straybit.target import Answer

ALL_KEYS = {"key": "AA==", "range_end": "AA=="}
ERRORS = (
    r'"level":"(error|fatal|panic)"|^panic|"level":"warn".*(proto: '
    r"|CORRUPT|different hash|failed to parse)"
)
DATA_MESSAGES = (
    "proposal=put",
    "proposal=delete",
    "entries=put",
    "entries=delete",
    "entries=empty",
    "append_reply",
)
OTHER_MESSAGES = (
    "heartbeat",
    "heartbeat_reply",
    "read_index",
    "read_index_reply",
    "keepalive",
    "msgapp_keepalive",
)


class Etcd(Replicated):
    """A cluster of etcd. Settings are options of `etcd`."""

    program = Program(
        ("etcd",), "apt install etcd-server, or brew install etcd", oldest=(3, 4, 10), newest=3
    )
    servers = ("etcd-1", "etcd-2", "etcd-3")
    usual = tuple(f"any:any/down/{kind}" for kind in (*DATA_MESSAGES, *OTHER_MESSAGES))
    rare = tuple(f"any:any/down/{kind}" for kind in ("timeout_now", "vote", "vote_reply", "append"))
    rejoining = ("any:etcd-1/up/request=GET+/raft/stream/@", "any:any/down/reply=GET+/raft/probing")
    lanes = 5

    def launch(self) -> None:
        """Start the members."""
        host = self.backend
        self.clients = self.connect(EtcdClient)
        peer_ports = {name: host.port() for name in self.servers}
        peer_urls = {}
        for name, port in peer_ports.items():
            proxy_host, proxy_port = host.link(f"any:{name}", (HOST, port), "etcd-raft")
            peer_urls[name] = f"http://{proxy_host}:{proxy_port}"

        for name, client in self.clients.items():
            client_url = f"http://{HOST}:{client.port}"
            options = {
                "name": name,
                # Keep the data on disk: preallocating the 128 MB log is slow in memory.
                "data-dir": host.home / name,
                "logger": "zap",
                "unsafe-no-fsync": "true",
                "listen-client-urls": client_url,
                "advertise-client-urls": client_url,
                "listen-peer-urls": f"http://{HOST}:{peer_ports[name]}",
                "initial-advertise-peer-urls": peer_urls[name],
                "initial-cluster": ",".join(f"{peer}={url}" for peer, url in peer_urls.items()),
                **self.settings,
            }
            words = [f"--{key}={value}" for key, value in options.items()]
            host.run(name, [self.program.path, *words], env={"GOMAXPROCS": "1"}, errors=ERRORS)

    def problems(self) -> Iterator[str]:
        """Find the leader and a follower. Yield a problem if the members disagree on the leader."""
        states = {
            client: client.ask("/v3/maintenance/status", {}) for client in self.clients.values()
        }
        self.ids = {client: state["header"]["member_id"] for client, state in states.items()}
        leaders = {state.get("leader") for state in states.values()}
        leader_last = sorted(states, key=lambda client: self.ids[client] in leaders)
        self.follower, _, self.leader = leader_last
        if leaders != {self.ids[self.leader]}:
            yield "the members do not agree on a leader"

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        if value is None:
            self.follower.ask("/v3/kv/deleterange", {"key": _encode(key)})
        else:
            self.follower.ask("/v3/kv/put", {"key": _encode(key), "value": _encode(value)})

    def read(self, server: str) -> Contents:
        """Return the server's data. A serializable read does not involve other members."""
        reply = self.clients[server].ask("/v3/kv/range", {**ALL_KEYS, "serializable": True})
        contents = {}
        for row in reply.get("kvs", ()):
            value = _decode(row.get("value", ""))
            contents[_decode(row["key"])] = StoredValue(value, f"revision {row['mod_revision']}")
        return contents

    def use(self) -> Iterator[Answer]:
        """Make a linearizable read, so that the follower asks the leader for the commit index."""
        self.follower.ask("/v3/kv/range", ALL_KEYS)
        yield Answer(request="a read")

    def rearrange(self) -> None:
        """Make the follower the leader."""
        self.leader.ask(
            "/v3/maintenance/transfer-leadership", {"targetID": self.ids[self.follower]}
        )


def _encode(text: str) -> str:
    return b64encode(text.encode()).decode()


def _decode(encoded: str) -> str:
    return b64decode(encoded).decode("latin-1")
