"""Draft the tests in which nodes are down or cut off. This module does no I/O."""

from __future__ import annotations

import json

from straybit.backends.containers.containers import service_of
from straybit.chaos.workload.connections.connection import Kind
from straybit.stores.catalog import driver_for
from straybit.stores.facts import FailoverMode
from straybit.targets.compose.drafting import templates
from straybit.targets.compose.drafting.outline import (
    NO_COPY,
    NO_WORKLOAD,
    Family,
    node_source,
    with_data,
)
from straybit.targets.compose.drafting.seen import SeenApplication, SeenCluster

KILL_S = 2
KILL_WITH_CALLERS_S = 8
"""How long a killed node stays down if the tests check callers.

Many clients retry for a few seconds, and then give up for good.
"""
PARTITION_S = 15
LEASE_MARGIN_S = 5
MIN_FAILOVER_NODES = 3
"""The fewest nodes for which a test expects linearizable reads.

A smaller cluster has no majority during a fault, so no read could break a promise.
"""

_NO_FAILOVER = "straybit found nothing that would let another node take over"
_NO_GROUP = "no entry of `groups` has just these services"
_NO_KEYS = "it has no `s3`, and no working driver or `put` and `get`"


class OutageTests(Family):
    """Drafts the tests of kills, partitions, restarts and storms."""

    def add_outages(self, cluster: SeenCluster, *, has_peers: bool = True) -> None:
        """Draft a test that kills one node of a group of services, and one that cuts it off.

        If the group can replace its leader, the latter is a test of that failover.
        """
        seen = self._seen
        victim = seen.nodes_of(with_data(cluster))[-1]
        leader = self._outline.leader_source(cluster)
        node = node_source(victim, leader)
        victims = self._outline.with_command("leader", cluster) if leader else [service_of(victim)]

        failover = seen.failover_of(cluster)
        is_alone = has_peers and len(seen.nodes_of(cluster.services)) == 1
        fails_over = failover and not is_alone and (leader or not failover.has_leader)

        outages: dict[str, dict[str, str]] = {}
        if refusals := [seen.unkillable[name] for name in victims if name in seen.unkillable]:
            self._outline.omit("a kill", cluster, refusals[0])
        else:
            wait = self._wait_after_kill(fails_over=bool(fails_over))
            outages[templates.KILL_TEST] = {"fault": "Kill(node)", "wait": wait}

        if is_alone:
            self._outline.rule_out(
                f"No test of a partition for {self._outline.name_of(cluster)}: it runs alone."
            )
        elif service_of(victim) in seen.checked_callers and not seen.description.traffic:
            self._outline.omit("a partition", cluster, "only `traffic` is sure to notice that")
        elif failover and fails_over:
            # A leader that still reaches its coordinator stays the leader.
            fault = "Isolate(node)" if failover.lease_s else self._cut_from_peers(cluster)
            more = templates.LOG_PROMISES if Kind.READ_LOG in self._kinds_of(cluster) else ""
            wait = templates.AWAIT_FAILOVER
            outages[templates.FAILOVER_TEST] = {"fault": fault, "wait": wait, "more": more}
            self._add_coordinators(cluster, failover)
        else:
            if failover or leader:
                self._outline.omit("a failover", cluster, _NO_GROUP if failover else _NO_FAILOVER)
            fault = self._cut_from_peers(cluster) if has_peers else "Isolate(node)"
            wait = f"trial.watch({PARTITION_S})"
            outages[templates.PARTITION_TEST] = {"fault": fault, "wait": wait}

        # Prefer the partition: clients still reach the node, and a balancer repeats no request.
        if self._can_overwrite(cluster, has_outage=bool(outages)):
            last = list(outages.values())[-1]
            last.update(workload=templates.MIXED_WORKLOAD, more=f"    {self._promises(cluster)}\n")
        if outages and self._has_transactions(cluster):
            first = next(iter(outages.values()))
            if "workload" in first:  # it is the only outage
                more = templates.ISOLATION + first["more"]
                first.update(workload=templates.BOTH_WORKLOADS, more=more)
            else:
                first.update(workload=templates.TRANSACTIONS, more=templates.ISOLATION)
        for template, values in outages.items():
            self._outline.add(
                template, cluster, node=node, **{"workload": "", "more": "", **values}
            )

    def _wait_after_kill(self, *, fails_over: bool) -> str:
        has_callers = bool(self._seen.checked_callers)
        if fails_over:
            return templates.AWAIT_CALLERS if has_callers else templates.AWAIT_SUCCESSOR
        if has_callers:
            return f"trial.watch({KILL_WITH_CALLERS_S})  # seconds; longer than quick retries last"
        return f"trial.watch({KILL_S})"

    def _kinds_of(self, cluster: SeenCluster) -> frozenset[Kind]:
        """Return the kinds of operation, such as reads, that a store's driver can send."""
        kind = cluster.store.kind if cluster.store else ""
        return driver_for(kind).kinds if kind else frozenset()

    def _has_transactions(self, cluster: SeenCluster) -> bool:
        working = (store.settings for store in self._seen.stores if not store.error)
        stores = [*working, *self._seen.description.stores.values()]
        return any(
            Kind.TRANSACTION in driver_for(store.kind).kinds
            for store in stores
            if not store.skip and set(store.nodes).intersection(cluster.services)
        )

    def _cut_from_peers(self, cluster: SeenCluster) -> str:
        group = self._description.group_of(cluster.services)
        return f'Isolate(node, within="{group}")' if group else "Isolate(node)"

    def _add_coordinators(self, cluster: SeenCluster, failover: FailoverMode) -> None:
        """Draft a test that takes down the service by which a store elects its leader, like etcd.

        Each such coordinator gets only one test, even if several stores share it.
        """
        for coordinator in self._seen.coordinators_of(cluster):
            if self._outline.name_of(coordinator) in dict(
                self._outline.uses[templates.COORDINATOR_TEST]
            ):
                continue
            services = coordinator.services
            group = self._description.group_of(services)
            is_exact = group and len(self._description.groups[group]) == len(services)
            kind = "Kill" if self._seen.unkillable.keys().isdisjoint(services) else "Pause"
            faults = ", ".join(f'{kind}("{name}")' for name in ([group] if is_exact else services))
            seconds = str(failover.lease_s + LEASE_MARGIN_S)
            self._outline.add(
                templates.COORDINATOR_TEST, coordinator, fault=faults, seconds=seconds
            )

    def _can_overwrite(self, cluster: SeenCluster, *, has_outage: bool) -> bool:
        """Return whether a drafted test can overwrite and delete a store's keys during a fault.

        If not, note the reason for the user.
        """
        kinds = self._kinds_of(cluster)
        if kinds and Kind.PUT not in kinds:  # it has nothing that could be overwritten
            return False
        subject = "overwrites and deletes"
        has_commands = self._outline.with_command("put", cluster) and self._outline.with_command(
            "get", cluster
        )
        if not (has_commands or self._seen.stores_objects(cluster)):
            self._outline.omit(subject, cluster, _NO_KEYS)
            return False
        if not has_outage:
            self._outline.omit(subject, cluster, "it can be neither cut off nor killed")
        return has_outage

    def _promises(self, cluster: SeenCluster) -> str:
        seen = self._seen
        unknown = templates.NO_KNOWN_PROMISE_OF_S3 if seen.s3 else templates.NO_KNOWN_PROMISE
        # The user's own commands or settings may ask for less than the store can promise.
        is_own = seen.description.put or seen.description.stores
        if not (cluster.store and cluster.store.is_linearizable) or is_own:
            return unknown
        # An expectation covers every store of the workload.
        has_others = seen.s3 or self._description.services_with("put").difference(cluster.services)
        if has_others or len(seen.nodes_of(cluster.services)) < MIN_FAILOVER_NODES:
            return unknown
        return templates.LINEARIZABLE.format(store=cluster.store.name)

    def add_full_copy(self, cluster: SeenCluster) -> None:
        """Draft a test that keeps a node down until it must resync all data from its peers."""
        group = self._description.group_of(cluster.services)
        if reason := _why_no_full_copy(self._seen, cluster):
            self._outline.omit("a full copy", cluster, reason)
        elif not self._outline.leader_source(cluster):
            self._outline.omit("a full copy", cluster, _NO_GROUP)
        else:
            kind = "Kill" if self._seen.unkillable.keys().isdisjoint(cluster.services) else "Pause"
            argument = f'"{group}"' if group else ""
            self._outline.add(templates.FULL_COPY_TEST, cluster, kind=kind, group=argument)

    def add_roll(self, cluster: SeenCluster) -> None:
        """Draft a test of a rolling restart, unless the drafted test of a reboot covers it."""
        if self._is_restart_covered(cluster):
            return
        if reason := self._outline.why_unstoppable(cluster):
            self._outline.omit("a rolling restart", cluster, reason)
            return
        self._outline.add(
            templates.ROLL_TEST, cluster, nodes=self._outline.names_source(cluster.services)
        )

    def _is_restart_covered(self, cluster: SeenCluster) -> bool:
        """Return whether `init` can omit a store's rolling restart, as other tests cover it.

        The tests of a reboot and a kill cover it for a single node, unless that is a broker. A
        broker that shuts down cleanly tells its clients so, and some of them then never reconnect.
        A reboot would hide that, because it also starts those clients anew.
        """
        is_alone = len(self._seen.nodes_of(cluster.services)) == 1
        has_broker_clients = Kind.SEND in self._kinds_of(cluster) and self._seen.checked_callers
        return self._outline.is_tested_as_a_whole and is_alone and not has_broker_clients

    def add_down_and_up(self, cluster: SeenCluster) -> None:
        """Draft a test of `docker compose down` and `up` on some services and those they call.

        The called services are included because a store also needs the data of a coordinator such
        as etcd.
        """
        seen = self._seen
        if self._outline.is_tested_as_a_whole:
            return
        services = seen.with_callees(cluster.services)
        reasons = [] if seen.description.copy else [NO_COPY]
        reasons += [seen.unkillable.get(name, "") for name in services]
        if not (self._outline.with_command("read", cluster) or seen.stores_objects(cluster)):
            reasons.append(NO_WORKLOAD)
        if reason := next(filter(None, reasons), ""):
            self._outline.omit("`down` and `up`", cluster, reason)
        else:
            nodes = self._outline.names_source(services)
            self._outline.add(templates.DOWN_TEST, cluster, nodes=nodes)

    def add_storm(self, cluster: SeenCluster) -> None:
        """Draft the test that runs a storm of random faults on a group of services."""
        nodes = self._description.group_of(cluster.services) or cluster.services
        self._outline.add(templates.STORM_TEST, cluster, nodes=json.dumps(nodes))


def _why_no_full_copy(seen: SeenApplication, cluster: SeenCluster) -> str:
    facts = cluster.store.full_copy if cluster.store else None
    tried = seen.tried_store(cluster)
    if facts is None:
        return "straybit cannot tell when a node of this store gets one"
    if tried is None or tried.error:
        return "it has no working driver"
    if facts.refusal:
        return "its nodes take none by themselves, so trial.outrun_log() may leave one broken"
    if len(seen.nodes_of(with_data(cluster))) < facts.min_nodes:
        return f"that takes {facts.min_nodes} nodes with data"
    return tried.why_no_copy_test
