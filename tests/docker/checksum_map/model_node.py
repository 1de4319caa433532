"""Run a service of the model as a user would: it calls its peers by name, without any proxy."""

import os
import socket

from straybit_nodes.config import Dial, NodeConfig
from straybit_nodes.contained import CONTROL, GOSSIP, LISTEN
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.serve import run_node
from straybit_nodes.topology import Region, ServiceKind, Topology


def port_of(kind):
    return GOSSIP if kind is ServiceKind.GOSSIP else LISTEN


topology = Topology((Region("eu", 3, 1),))
service = topology.service(socket.gethostname())
dials = [
    Dial(topology.service(link.callee).address, link.role, link.callee, port_of(link.role))
    for link in topology.links(service.name)
]
run_node(
    NodeConfig(
        service=service,
        members=topology.members(),
        dials=tuple(dials),
        listen=("0.0.0.0", port_of(service.kind)),
        control=("127.0.0.1", CONTROL),
        gossip_listen=("0.0.0.0", GOSSIP) if service.kind is ServiceKind.BALANCER else None,
        token="unused",
        data_dir="/data",
        defences=tuple(os.environ["DEFENCES"].split()),
        rules=Rules().slowed(4),
        held=False,
    )
)
