"""A Valkey cluster of three primaries.

The first primary holds all keys of the shop, and `valkey-4` is its replica.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

from straybit.search.systems.clients import HOST, RespClient
from straybit.search.systems.history import Contents, StoredValue
from straybit.search.systems.programs import Program
from straybit.search.systems.replicated import PRICE, Replicated
from straybit.target import Answer

IDS = {f"valkey-{number}": str(number) * 40 for number in (1, 2, 3, 4)}
NAMES = {node_id: name for name, node_id in IDS.items()}
ROLES = (
    "master - 0 0 1 connected 0-5460",
    "master - 0 0 2 connected 5461-10922",
    "master - 0 0 3 connected 10923-16383",
    f"slave {IDS['valkey-1']} 0 0 1 connected",
)
KEY = "b"
"""The key of the hash that holds all prices. Its slot, 3300, belongs to the first primary."""
IMPLAUSIBLE_EPOCH = 10
"""No trial has enough elections to reach this epoch."""
OPTIONS = {
    "bind": HOST,
    "appendonly": "yes",
    "cluster-enabled": "yes",
    "repl-diskless-sync-delay": 0,
}
ERRORS = (
    r" # (?!Config|Fail|Manual|Start|All|Received r|Setting|Conn|Master replication ID changed"
    r"|Currently unable to failover: Waiting|configEpoch set to)"
)
"""A warning in the log. Redis 7 also logs the steps of an ordinary failover as warnings."""
SYNC_MESSAGES = (
    "up/command=PSYNC@",
    "down/reply=PSYNC@",
    "down/reply=REPLCONF@",
    "down/snapshot",
    "down/replicated=SELECT@",
)


class ValkeyCluster(Replicated):
    """A cluster of Valkey. Settings are options of `valkey-server`."""

    program = Program(
        ("valkey-server", "redis-server"),
        "apt install valkey-server, or brew install valkey",
        oldest=(7, 0),
        newest=9,
    )
    servers = tuple(IDS)
    holders = ("valkey-1", "valkey-4")
    lanes = 8
    usual = (
        *(f"valkey-1:valkey-2/{kind}" for kind in ("up/ping", "down/pong", "up/publish")),
        *(
            f"valkey-4:valkey-1/{kind}"
            for kind in ("down/replicated=HSET+b", "down/replicated=HDEL+b", "up/command")
        ),
    )
    rare = (
        "any:valkey-1/up/mfstart",
        "valkey-4:valkey-2/up/auth_request",
        "valkey-2:valkey-4/up/auth_ack",
    )
    rejoining = ("any:any/up/fail", *(f"valkey-4:valkey-1/{kind}" for kind in SYNC_MESSAGES))
    away_s = 7.0

    def launch(self) -> None:
        """Start the servers, each with a prepared nodes.conf, so that the cluster forms at once."""
        host = self.backend
        self.clients = self.connect(RespClient)
        ports = {name: client.port for name, client in self.clients.items()}
        bus_ports = {name: host.port() for name in IDS}

        # Each node announces the ports of its proxies, so that the others connect through them.
        announced = dict(ports)
        _, announced["valkey-1"] = host.link("valkey-4:valkey-1", (HOST, ports["valkey-1"]), "resp")
        announced_bus = {}
        for name, port in bus_ports.items():
            _, announced_bus[name] = host.link(f"any:{name}", (HOST, port), "valkey-bus")

        for name in IDS:
            folder = host.folder / name
            folder.mkdir()
            (folder / "nodes.conf").write_text(_list_nodes(name, announced, announced_bus))
            options = {
                **OPTIONS,
                "port": ports[name],
                "dir": folder,
                "cluster-port": bus_ports[name],
                "cluster-announce-port": announced[name],
                "cluster-announce-bus-port": announced_bus[name],
                "cluster-announce-ip": HOST,
                "cluster-node-timeout": 4000,
                **self.settings,
            }
            words = [self.program.path]
            for key, value in options.items():
                words += [f"--{key}", str(value)]
            host.run(name, words, errors=ERRORS)

    def problems(self) -> Iterator[str]:
        """See Replicated."""
        for name, client in self.clients.items():
            if "cluster_state:ok" not in client.ask("CLUSTER", "INFO"):
                yield f"{name} says that the cluster is down"

    def view(self, server: str) -> dict[str, object]:
        """Return the address and the slots of each node.

        The replica's slots are reported as its primary's, because the two may swap roles.
        """
        client = self.clients[server]
        facts: dict[str, object] = {}
        for line in client.ask("CLUSTER", "NODES").splitlines():
            columns = line.split()
            name = NAMES.get(columns[0], columns[0])
            facts[f"address of {name}"] = columns[1]
            facts[f"epoch of {name}"] = _describe_epoch(columns[6])
            for slots in columns[8:]:
                facts[f"owner of slots {slots}"] = name.replace("valkey-4", "valkey-1")

        info = client.ask("CLUSTER", "INFO")
        epoch = info.partition("cluster_current_epoch:")[2].split()[0]
        facts["currentEpoch"] = _describe_epoch(epoch)
        return facts

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        has_taken_over = self.clients["valkey-4"].ask("ROLE")[0] == "master"
        primary = self.clients["valkey-4" if has_taken_over else "valkey-1"]
        if value is None:
            primary.ask("HDEL", KEY, key)
        else:
            primary.ask("HSET", KEY, key, value)

    def read(self, server: str) -> Contents:
        """See Replicated."""
        self.clients[server].ask("READONLY")
        words = self.clients[server].ask("HGETALL", KEY)
        return dict(zip(words[::2], map(StoredValue, words[1::2]), strict=True))

    def use(self) -> Iterator[Answer]:
        """Publish a price for a subscriber at another node."""
        with closing(self.clients["valkey-2"]) as subscriber:
            subscriber.ask("SUBSCRIBE", "prices")
            self.clients["valkey-1"].ask("PUBLISH", "prices", PRICE)
            price = subscriber.ask()[-1]
        wrong = "" if price == PRICE else f"a subscriber got {price} instead of {PRICE}"
        yield Answer(request="", wrong=wrong)

    def rearrange(self) -> None:
        """Let the replica take over."""
        self.clients["valkey-4"].ask("CLUSTER", "FAILOVER")
        self.backend.clock.wait_until(
            lambda: self.clients["valkey-1"].ask("ROLE")[0] != "master", 6.0
        )


def _list_nodes(myself: str, ports: dict[str, int], bus_ports: dict[str, int]) -> str:
    """Return the nodes.conf of a node."""
    lines = []
    for (name, node_id), role in zip(IDS.items(), ROLES, strict=True):
        flag = "myself," if name == myself else ""
        lines.append(f"{node_id} {HOST}:{ports[name]}@{bus_ports[name]} {flag}{role}\n")
    return "".join(lines) + "vars currentEpoch 3 lastVoteEpoch 0\n"


def _describe_epoch(text: str) -> str:
    """Format an epoch. All plausible epochs look the same, so that an election is no change."""
    return text if int(text) >= IMPLAUSIBLE_EPOCH else f"less than {IMPLAUSIBLE_EPOCH}"
