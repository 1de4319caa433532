"""The configuration of a node: one JSON document, the same for a process and a container."""

from __future__ import annotations

import msgspec

from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import GENERATION, Service, ServiceKind


class Dial(msgspec.Struct, frozen=True):
    """One row of a dial table.

    To reach `role` at `address`, connect to the proxy at `host`:`port`.
    """

    address: int
    role: ServiceKind
    host: str
    port: int


class NodeConfig(msgspec.Struct, frozen=True, kw_only=True):
    """The configuration of one node.

    The node connects only to addresses in `dials`; any other is a black hole.
    `members` are all gossip members, including the node itself: its first contacts.
    `listen` and `control` are (host, port); the node binds them with SO_REUSEADDR.
    `listen` is the address of the node's main service:
    gossip for a gossip node, HTTP for a storage node or balancer.
    `gossip_listen` is where a balancer accepts gossip from other members;
    None for every other kind.
    `held` starts the node on hold:
    it listens, but neither gossips nor serves requests until it is resumed
    through the control port.
    `ticks` False turns off the gossip and heartbeat timers:
    rounds are started through the control port.
    A storage node verifies clients' signatures with `access_key` and `secret_key`;
    without them it accepts any request.
    `log` is the file to which structured lines are appended; None means standard output.
    """

    service: Service
    members: tuple[Service, ...]
    dials: tuple[Dial, ...]
    listen: tuple[str, int]
    control: tuple[str, int]
    gossip_listen: tuple[str, int] | None = None
    token: str
    data_dir: str
    defences: tuple[str, ...] = ()
    rules: Rules = Rules()
    generation: int = GENERATION
    seed: int = 0
    held: bool = True
    ticks: bool = True
    access_key: str = ""
    secret_key: str = ""
    log: str | None = None
