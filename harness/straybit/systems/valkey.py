"""A Valkey cluster of three primaries.

The first one has all keys of the shop, and the replica `valkey-4`.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

from straybit.systems.clients import HOST, RespClient
from straybit.systems.history import Contents, StoredValue
from straybit.systems.programs import Program
from straybit.systems.replicated import PRICE, Replicated
from straybit.target import Answer

IDS = {f"valkey-{number}": str(number) * 40 for number in (1, 2, 3, 4)}
ROLES = (
    "master - 0 0 1 connected 0-5460",
    "master - 0 0 2 connected 5461-10922",
    "master - 0 0 3 connected 10923-16383",
)
REPLICA = f"slave {IDS['valkey-1']} 0 0 1 connected"
KEY = "b"
"""The hash with all prices; its slot is 3300."""
EPOCHS = 10
"""No trial has enough elections to reach this epoch."""
OPTIONS = {
    "bind": HOST,
    "appendonly": "yes",
    "cluster-enabled": "yes",
    "repl-diskless-sync-delay": 0,
}
ERRORS = r" # (?!Config|Fail|Manual|Start|All|Received r|Setting|Conn)"
COPYING = (
    "up/command=PSYNC@",
    "down/reply=PSYNC@",
    "down/reply=REPLCONF@",
    "down/snapshot",
    "down/replicated=SELECT@",
)


class ValkeyCluster(Replicated):
    """See the module. Settings are options of `valkey-server`."""

    program = Program(
        ("valkey-server", "redis-server"),
        "apt install valkey-server, or brew install valkey",
        (7, 0),
        9,
    )
    servers, holders, lanes = tuple(IDS), ("valkey-1", "valkey-4"), 8
    wires = ("straybit.systems.wires.valkey_bus:WIRE",)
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
    rejoining, away_s = ("any:any/up/fail", *(f"valkey-4:valkey-1/{kind}" for kind in COPYING)), 7.0

    def launch(self) -> None:
        """Write each node's list of nodes, so that the cluster is complete when it starts."""
        host, self.clients = self.backend, self.connect(RespClient)
        ports, buses = (
            {name: one.port for name, one in self.clients.items()},
            {name: host.port() for name in IDS},
        )
        told = {
            **ports,
            "valkey-1": host.link("valkey-4:valkey-1", (HOST, ports["valkey-1"]), "resp")[1],
        }
        proxies = {
            name: host.link(f"any:{name}", (HOST, buses[name]), "valkey-bus")[1] for name in IDS
        }
        for me in IDS:
            rows = (
                (
                    f"{IDS[name]} {HOST}:{told[name]}@{proxies[name]} "
                    f"{'myself,' * (name == me)}{role}\n"
                )
                for name, role in zip(IDS, (*ROLES, REPLICA), strict=True)
            )
            (host.folder / me).mkdir()
            (host.folder / me / "nodes.conf").write_text(
                f"{''.join(rows)}vars currentEpoch 3 lastVoteEpoch 0\n"
            )
            options = {
                **OPTIONS,
                "port": ports[me],
                "dir": host.folder / me,
                "cluster-port": buses[me],
            }
            options |= {"cluster-announce-port": told[me], "cluster-announce-bus-port": proxies[me]}
            options |= {"cluster-announce-ip": HOST, "cluster-node-timeout": 4000, **self.settings}
            words = [word for key, value in options.items() for word in (f"--{key}", str(value))]
            host.run(me, [self.program.path, *words], errors=ERRORS)

    def problems(self) -> Iterator[str]:
        """See Replicated."""
        for name, client in self.clients.items():
            if "cluster_state:ok" not in client.ask("CLUSTER", "INFO"):
                yield f"{name} says that the cluster is down"

    def view(self, server: str) -> dict[str, object]:
        """Return the address and the slots of each node.

        A primary and its replica may change roles.
        """
        facts: dict[str, object] = {}
        for row in map(str.split, self.clients[server].ask("CLUSTER", "NODES").splitlines()):
            name = {id: name for name, id in IDS.items()}.get(row[0], row[0])
            facts |= {f"address of {name}": row[1], f"epoch of {name}": _epoch(row[6])}
            facts |= {
                f"owner of slots {slots}": name.replace("valkey-4", "valkey-1") for slots in row[8:]
            }
        epoch = (
            self.clients[server]
            .ask("CLUSTER", "INFO")
            .partition("cluster_current_epoch:")[2]
            .split()[0]
        )
        return {**facts, "currentEpoch": _epoch(epoch)}

    def write(self, key: str, value: str | None) -> None:
        """See Replicated."""
        primary = self.clients[
            "valkey-4" if self.clients["valkey-4"].ask("ROLE")[0] == "master" else "valkey-1"
        ]
        primary.ask(*(("HDEL", KEY, key) if value is None else ("HSET", KEY, key, value)))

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
            got = subscriber.ask()[-1]
        yield Answer(
            request="", wrong="" if got == PRICE else f"a subscriber got {got} instead of {PRICE}"
        )

    def rearrange(self) -> None:
        """Let the replica take over."""
        self.clients["valkey-4"].ask("CLUSTER", "FAILOVER")
        self.backend.clock.wait_until(
            lambda: self.clients["valkey-1"].ask("ROLE")[0] != "master", 6.0
        )


def _epoch(text: str) -> str:
    return text if int(text) >= EPOCHS else f"less than {EPOCHS}"
