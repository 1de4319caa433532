"""The status of a cluster: every node, views that disagree, alarms."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable
from functools import partial
from pathlib import Path

import msgspec

from straybit.backends.observers import Follower, Observers
from straybit.targets.reference.alarms import BadDigestMonitor
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.control import ControlError, View
from straybit_nodes.topology import Service

TAIL_BYTES = 1 << 20
"""Number of bytes at the end of each log that are searched for alarms."""
RECENT_S = 60.0
"""Older alarms do not affect the status."""


class NodeStatus(msgspec.Struct, frozen=True, kw_only=True):
    """`state` is running, held or stopped, as the node reports it.

    Otherwise `out of service` or `silent`.
    `knows` is the number of members that it has an entry for,
    `wrong` the number of values that no owner announced.
    """

    name: str
    kind: str
    region: str
    state: str
    knows: int = 0
    marked: tuple[str, ...] = ()
    queued: int = 0
    wrong: int = 0


class RaisedAlarm(msgspec.Struct, frozen=True, kw_only=True):
    """The alarm `name` about `culprit`, raised by the nodes `by`,
    most recently `ago_s` seconds ago.
    """

    name: str
    culprit: str
    by: tuple[str, ...]
    ago_s: float


class Status(msgspec.Struct, frozen=True, kw_only=True):
    """`ok`: every node runs, every view is correct, and no alarm was raised in the last minute."""

    ok: bool
    backend: str
    defences: tuple[str, ...]
    nodes: tuple[NodeStatus, ...]
    disagreements: tuple[str, ...]
    alarms: tuple[RaisedAlarm, ...]


def read_status(cluster: Cluster) -> Status:
    """Return the current status, from every node's view and the end of its log."""
    services = cluster.topology.services()
    views = cluster.views()
    wrong = Counter(each.holder for each in cluster.wrong())
    nodes = tuple(_node(s, views.get(s.name), wrong[s.name]) for s in services)
    alarms = (
        *read_alarms(cluster.logs, [s.name for s in services], time.monotonic()),
        *_balancer_alarms(cluster),
    )
    lines = cluster.disagreements(tolerate_away=True)
    recent = [alarm for alarm in alarms if alarm.ago_s <= RECENT_S]
    return Status(
        ok=not lines and not recent and all(node.state == "running" for node in nodes),
        backend=cluster.backend,
        defences=tuple(sorted(cluster.defences)),
        nodes=nodes,
        disagreements=lines,
        alarms=alarms,
    )


def read_alarms(logs: Path, services: Iterable[str], now: float) -> tuple[RaisedAlarm, ...]:
    """Return the alarms at the end of the logs, one per name and culprit.

    `now` is on the monotonic clock.
    """
    found: dict[tuple[str, str], dict[str, float]] = {}
    files = {service: logs / f"{service}.ndjson" for service in services}
    for line in Observers(Follower(files, news=True, tail_bytes=TAIL_BYTES)).seen("alarm"):
        key = str(line.fields.get("defence")), str(line.fields.get("culprit"))
        found.setdefault(key, {})[line.source] = line.t
    return tuple(
        RaisedAlarm(
            name=name, culprit=culprit, by=tuple(sorted(by)), ago_s=round(now - max(by.values()), 1)
        )
        for (name, culprit), by in sorted(found.items())
    )


def _balancer_alarms(cluster: Cluster) -> tuple[RaisedAlarm, ...]:
    monitor = BadDigestMonitor(cluster, clock=time.monotonic)
    monitor.look()
    return tuple(
        RaisedAlarm(name=a.name, culprit=a.culprit, by=("all balancers",), ago_s=0.0)
        for a in monitor.alarms
    )


def _node(service: Service, view: View | ControlError | None, wrong: int) -> NodeStatus:
    status = partial(NodeStatus, name=service.name, kind=str(service.kind), region=service.region)
    if not isinstance(view, View):
        return status(state="out of service" if view is None else "silent")
    return status(
        state=view.state,
        knows=len(view.entries),
        marked=view.marked,
        queued=view.queued,
        wrong=wrong,
    )
