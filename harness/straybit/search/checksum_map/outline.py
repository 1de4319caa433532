"""Find out what can be tried on a running cluster."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from straybit.backends.containers.containers import service_of
from straybit.chaos.faults.provoke import Provoke
from straybit.chaos.workload.values import MARKER
from straybit.quoting import gate
from straybit.search.checksum_map.model import ClusterOutline
from straybit.search.checksum_map.roles import Roles
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.system import ComposeSystem

MAX_WORDS = 100
_WORD = re.compile(r"\w[\w.-]{3,38}\w", re.ASCII)


def outline_of(system: ComposeSystem, roles: Roles, *, can_renew: bool) -> ClusterOutline:
    """Return the outline of a cluster that has had no fault. Raises BackendError."""
    host = system.backend
    services = host.services
    nodes = roles.nodes_by_role([host.node_of(name) for name in services.names])
    left_out = list(_describe_missing_disks(system, nodes))
    restarts = []
    for members in nodes.values():
        if len(members) == 1 and not _holds_data(services, members[0]):
            continue
        node = _choose_victim(services, members)
        if refusal := services.stop_refusal(service_of(node)):
            left_out.append(f"{node} is not restarted, because {refusal.reason}. {refusal.advice}.")
        else:
            restarts.append(Provoke("restart", node))
    if services.description.s3:
        left_out.append("The rows of S3 requests hold for boto3's defaults, not for other clients.")
    if not system.data.stores:
        left_out.append(
            "There is no workload: add `stores`, `s3`, or `write` and `read`, to x-straybit."
        )

    enclosed = [role for role in nodes if all(_is_enclosed(services, one) for one in nodes[role])]
    return ClusterOutline(
        roles=roles,
        nodes=nodes,
        restarts=restarts,
        words=[MARKER, *written_words(services), *_other_words(services)][:MAX_WORDS],
        enclosed=frozenset(enclosed),
        can_renew=can_renew,
        left_out=left_out,
    )


def _holds_data(services: ComposeServices, node: str) -> bool:
    description = services.description
    return service_of(node) in {
        *description.state,
        *description.read,
        *description.write,
        *description.driven,
    }


def _choose_victim(services: ComposeServices, nodes: Sequence[str]) -> str:
    """Return the first node, which often leads, unless the traffic needs it."""
    traffic = services.description.traffic
    needed = {*services.description.s3, *(() if isinstance(traffic, str) else traffic)}
    return min(nodes, key=lambda node: container_of(node) in needed)


def _describe_missing_disks(
    system: ComposeSystem, nodes: Mapping[str, Sequence[str]]
) -> Iterator[str]:
    if system.copy_disks is None:
        yield "No file is tried: that needs a copy, and the description has `copy: false`."
        return
    with_volumes = system.disks.nodes()
    roles = [role for role in nodes if container_of(nodes[role][0]) not in with_volumes]
    if roles:
        yield f"Only files in volumes are tried, and there is no volume in {', '.join(roles)}."


def _is_enclosed(services: ComposeServices, node: str) -> bool:
    """Ask the engine, since the networks may be older than the compose file."""
    engine = services.application.engine
    networks = engine.ask(lambda api: api.networks(), "the networks cannot be listed")
    internal = {network["Name"] for network in networks if network["Internal"]}
    joined = services.inspect(container_of(node)).network_settings.networks
    return bool(joined) and internal.issuperset(joined)


def written_words(services: ComposeServices) -> list[str]:
    """Return the words that `traffic` writes and `state` prints, the last in the command first."""
    in_state = set(_state_words(services))
    return [word for word in _traffic_words(services) if word in in_state]


def _other_words(services: ComposeServices) -> list[str]:
    written = set(written_words(services))
    words = dict.fromkeys([*_traffic_words(services)[:1], *_state_words(services)])
    return [word for word in words if word not in written]


def _traffic_words(services: ComposeServices) -> list[str]:
    traffic = services.description.traffic
    return _words_in(traffic if isinstance(traffic, str) else " ".join(traffic.values()))[::-1]


def _state_words(services: ComposeServices) -> list[str]:
    lines = {line for baseline in services.baseline_states.values() for line in baseline.lines}
    return _words_in("\n".join(sorted(lines)))


def _words_in(text: str) -> list[str]:
    return list(dict.fromkeys(_WORD.findall(gate.mask(text))))
