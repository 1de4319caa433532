"""Report the status of a cluster: the state of each node, inconsistent views, and alarms."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable
from functools import partial
from pathlib import Path

import msgspec

from straybit.backends.observers import Follower, Observers
from straybit.targets.reference.alarms import BadDigestMonitor
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.control import ControlError, NodeSilentError, View
from straybit.targets.reference.service_names import service_names
from straybit_nodes.topology import Service

TAIL_BYTES = 1 << 20
"""Number of bytes at the end of each log that are searched for alarms."""
MAX_ALARM_AGE_S = 60.0
"""Older alarms do not affect the status."""


class NodeStatus(msgspec.Struct, frozen=True, kw_only=True):
    """The status of one node.

    `state` is running, held or stopped if the node tells its view, and `failing` if it answers with
    an error; otherwise `out of service` or `silent`.
    `knows` counts the members in its view, and `wrong` the values that no owner announced.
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
    """An alarm about `culprit`, raised by the nodes in `by`, most recently `ago_s` seconds ago."""

    name: str
    culprit: str
    by: tuple[str, ...]
    ago_s: float


class Status(msgspec.Struct, frozen=True, kw_only=True):
    """The status of a cluster.

    It is `ok` if every node runs, every view is correct, and no alarm is under a minute old.
    """

    ok: bool
    backend: str
    defences: tuple[str, ...]
    nodes: tuple[NodeStatus, ...]
    disagreements: tuple[str, ...]
    alarms: tuple[RaisedAlarm, ...]


def read_status(cluster: ReferenceCluster) -> Status:
    """Return the current status, from every node's view and the end of its log."""
    views = cluster.views()
    wrong_counts = Counter(wrong.holder for wrong in cluster.wrong())
    nodes = tuple(
        _node_status(service, views.get(service.name), wrong_counts[service.name])
        for service in cluster.topology.services()
    )
    now_in_logs = time.monotonic() + cluster.proxy.clock.offset_s
    logged_alarms = read_alarms(cluster.logs, service_names(cluster.topology), now_in_logs)
    alarms = (*logged_alarms, *_balancer_alarms(cluster))
    disagreements = cluster.disagreements(tolerate_away=True)

    has_recent_alarm = any(alarm.ago_s <= MAX_ALARM_AGE_S for alarm in alarms)
    all_running = all(node.state == "running" for node in nodes)
    return Status(
        ok=all_running and not disagreements and not has_recent_alarm,
        backend=cluster.backend,
        defences=tuple(sorted(cluster.defences)),
        nodes=nodes,
        disagreements=disagreements,
        alarms=alarms,
    )


def read_alarms(logs: Path, services: Iterable[str], now: float) -> tuple[RaisedAlarm, ...]:
    """Return the alarms at the end of the logs, one per name and culprit.

    `now` is on the nodes' monotonic clock.
    """
    files = {service: logs / f"{service}.ndjson" for service in services}
    observers = Observers(Follower(files, news=True, tail_bytes=TAIL_BYTES))
    # (name, culprit) -> when each node last raised that alarm
    last_raised: dict[tuple[str, str], dict[str, float]] = {}
    for line in observers.seen("alarm"):
        key = str(line.fields.get("defence")), str(line.fields.get("culprit"))
        times = last_raised.setdefault(key, {})
        times[line.source] = line.t

    alarms = []
    for (name, culprit), times in sorted(last_raised.items()):
        ago_s = round(now - max(times.values()), 1)
        alarms.append(RaisedAlarm(name=name, culprit=culprit, by=tuple(sorted(times)), ago_s=ago_s))
    return tuple(alarms)


def _balancer_alarms(cluster: ReferenceCluster) -> tuple[RaisedAlarm, ...]:
    monitor = BadDigestMonitor(cluster, clock=time.monotonic)
    monitor.look()
    return tuple(
        RaisedAlarm(name=alarm.name, culprit=alarm.culprit, by=("all balancers",), ago_s=0.0)
        for alarm in monitor.alarms
    )


def _node_status(service: Service, view: View | ControlError | None, wrong: int) -> NodeStatus:
    status = partial(NodeStatus, name=service.name, kind=str(service.kind), region=service.region)
    if view is None:
        return status(state="out of service")
    if not isinstance(view, View):
        return status(state="silent" if isinstance(view, NodeSilentError) else "failing")
    return status(
        state=view.state,
        knows=len(view.entries),
        marked=view.marked,
        queued=view.queued,
        wrong=wrong,
    )
