"""Draft the tests that can run on an application. This module does no I/O."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Sequence
from functools import cached_property

from msgspec.structs import replace

from straybit.backends.containers.containers import service_of
from straybit.chaos.workload.connections.connection import Kind
from straybit.quoting import gate
from straybit.stores.catalog import driver_for
from straybit.stores.facts import RECOVERY_BUDGET_S, DataFiles, FailoverMode
from straybit.targets.compose.drafting import templates
from straybit.targets.compose.drafting.description import DescriptionDraft
from straybit.targets.compose.drafting.seen import ROUTINE_S, SeenApplication, SeenCluster
from straybit.targets.compose.network.node_names import NodeNames
from straybit.targets.compose.network.seen_flips import as_source, frequent_flips
from straybit.targets.compose.network.survey import LinkSurvey
from straybit.targets.compose.network.traffic import TEST, link_name
from straybit_faults.flip import FieldAim, Flip
from straybit_faults.wire import FieldClass

CRC_CHECK = "gossip-crc"
"""The name that the manual teaches for the check of gossip."""
KILL_S = 2
KILL_WITH_CALLERS_S = 8
"""Many clients retry for a few seconds, and then give up for good."""
PARTITION_S = 15
LEASE_MARGIN_S = 5
MIN_FAILOVER_NODES = 3
"""A smaller cluster has no majority during a fault, so no read could break a promise."""

_NO_WORKLOAD = "it has no `s3`, and no working driver or `write` and `read`"
_UNKNOWN = "straybit knows no store there"
_NO_FAILOVER = "straybit found nothing that would let another node take over"
_NO_GROUP = "no entry of `groups` has just these services"
_NO_KEYS = "it has no `s3`, and no working driver or `put` and `get`"
_NO_BACKUPS = "`backups` has no commands for it, and only you know how you take one"
_NO_KNOWN_LINE = 'trial.watch(1)  # to require a line of `checks`: trial.expect_detected(by="NAME")'


class SuiteDraft:
    """The tests that fit an application. `omissions` has a sentence on each that does not."""

    def __init__(self, seen: SeenApplication, description: DescriptionDraft) -> None:
        self._seen = seen
        self._description = description
        self._tests: dict[str, list[tuple[str, dict[str, str]]]] = {
            test: [] for test in templates.ORDER
        }
        self.omissions: list[str] = []
        self.inapplicable: list[str] = []
        """Those of them that no change of the description would make possible."""

        self._add_upload()
        self._add_whole_application()
        for cluster in seen.clusters:
            if seen.is_coordinator(cluster):
                continue
            self._add_outages(cluster)
            self._add_roll(cluster)
            self._add_down_and_up(cluster)
            self._add_disk_faults(cluster)
            if len(seen.nodes_of(cluster.services)) > 1:
                self._add_full_copy(cluster)
                self._add_storm(cluster)
                self._add_message(cluster)
                self._add_write(cluster)
        self._add_for_others()
        self._add_backups()
        self.omissions += [line for store in seen.stores for line in store.unused_proxies]
        self.omissions += [
            f"No test for {name}: it has exited with an error." for name in seen.failed
        ]

    @property
    def recovery_budget_s(self) -> int:
        """The budget that the slowest of the stores needs."""
        clusters = self._seen.clusters
        budgets = [cluster.store.recovery_budget_s for cluster in clusters if cluster.store]
        failovers = filter(None, map(self._seen.failover_of, clusters))
        budgets += [failover.recovery_budget_s for failover in failovers]
        return max(budgets, default=RECOVERY_BUDGET_S)

    def source(self) -> str:
        """Return the text of the test module, or an empty string if no test fits."""
        order = templates.ORDER
        after_backups = order.index(templates.BACKUP_TESTS) + 1
        early, late = self._functions(order[:after_backups]), self._functions(order[after_backups:])
        if not (tests := "\n".join([*early, *late])):
            return ""
        imports = "import pytest\n\n" if "pytest." in tests else ""
        faults = ", ".join(name for name in templates.FAULTS if re.search(rf"\b{name}[(\]]", tests))
        head = f"{templates.HEAD}\n{imports}from straybit import {faults}\n"
        parts = [*early, self._image_comment(), self._backups_comment(imports), *late]
        body = "\n".join(filter(None, parts))
        return f"{head}{self._omissions_source()}\n{body}"

    def _functions(self, chosen: Iterable[str]) -> list[str]:
        """Return the source of each use of these templates."""
        functions = []
        for template in chosen:
            uses = self._tests[template]
            suffixes = _suffixes([subject for subject, _ in uses])
            for suffix, (_, values) in zip(suffixes, uses, strict=True):
                functions.append(template.format(suffix=suffix, **values))
        return functions

    def _backups_comment(self, imports: str) -> str:
        """Return the tests that still need the user's commands, as a comment."""
        if not (names := list(self._description.without_backups())):
            return ""
        described = list(self._seen.backed_up)
        suffixes = _suffixes([*described, *names])[len(described) :]
        functions = [
            templates.BACKUP_TESTS.format(suffix=suffix, store=json.dumps(name))
            for suffix, name in zip(suffixes, names, strict=True)
        ]
        source = "" if imports else "import pytest\n"
        source += "" if described else "from straybit import Disaster\n"
        source += "".join(functions).replace("\n\n\n", "\n\n")
        lines = "".join(f"# {line}".rstrip() + "\n" for line in source.splitlines())
        return templates.WITHOUT_BACKUPS.format(lines=lines)

    def _image_comment(self) -> str:
        """The service that most likely migrates the data is one that uses a store."""
        seen = self._seen
        if not (self._is_tested_as_a_whole and seen.ways_in):
            return ""
        stores = {service for cluster in seen.known for service in cluster.services}
        users = {caller for caller, callee in seen.calls if callee in stores}
        service = min(seen.checked_callers, key=lambda name: name not in users)
        return templates.NEXT_IMAGE.format(service=json.dumps(service))

    def _omissions_source(self) -> str:
        gaps = [line for line in self.omissions if line not in self.inapplicable]
        return _as_list(templates.NOT_TESTED, gaps) + _as_list(
            templates.NOT_APPLICABLE, self.inapplicable
        )

    def _add(self, template: str, cluster: SeenCluster, part: str = "", **values: str) -> None:
        subject = f"{self._name_of(cluster)} {part}".strip()
        self._tests[template].append((subject, values))

    def _guard(self, subject: str) -> str:
        return "" if self._seen.description.copy else templates.GUARD.format(subject=subject)

    def _omit(self, fault: str, cluster: SeenCluster, reason: str) -> None:
        self.omissions.append(f"No test of {fault} for {self._name_of(cluster)}: {reason}.")

    def _rule_out(self, sentence: str) -> None:
        self.omissions.append(sentence)
        self.inapplicable.append(sentence)

    def _name_of(self, cluster: SeenCluster) -> str:
        return self._description.group_of(cluster.services) or ", ".join(cluster.services)

    def _with_command(self, key: str, cluster: SeenCluster) -> list[str]:
        return sorted(self._description.services_with(key).intersection(cluster.services))

    def _leader_source(self, cluster: SeenCluster) -> str:
        """Return the call that finds the leader of a cluster, or an empty string."""
        description = self._description
        if not self._with_command("leader", cluster):
            return ""
        # A single server is its own leader, and a store with a blank may get one later.
        driven = [service for store in self._seen.stores for service in store.settings.nodes]
        others = description.services_with("leader").union(driven).difference(cluster.services)
        if not others:
            return "cluster.leader()"
        group = description.group_of(cluster.services)
        if group is None or others.intersection(description.groups[group]):
            return ""
        return f'cluster.leader("{group}")'

    def _expectation(self, check: str) -> str:
        if check in self._description.checks:
            return f'trial.expect_detected(by="{check}")'
        return _NO_KNOWN_LINE

    # -- the whole application ---------------------------------------------------------------------

    @cached_property
    def _is_tested_as_a_whole(self) -> bool:
        """If it is only stores without a policy, their own tests ask the same."""
        seen = self._seen
        has_probes = bool(seen.clusters or seen.description.healthy or seen.with_healthcheck)
        return seen.description.copy and bool(
            seen.checked_callers or (has_probes and seen.with_policy)
        )

    def _add_whole_application(self) -> None:
        seen = self._seen
        if not self._is_tested_as_a_whole:
            if seen.checked_callers:
                self.omissions.append("No test of a reboot or an update: those need a copy.")
            return
        has_workload = seen.s3 or self._description.services_with("write")
        reboot = templates.REBOOT_WITH_STORES_TEST if has_workload else templates.REBOOT_TEST
        for template in (reboot, templates.WHOLE_DOWN_TEST):
            self._tests[template].append(("", {}))
        for service in seen.checked_callers:
            if service in seen.callees:
                self._add(
                    templates.UPDATE_TEST, SeenCluster((service,)), service=json.dumps(service)
                )

        self._add_writes()

    def _add_writes(self) -> None:
        """These run once the description has the visitor's `write` and `read`."""
        seen = self._seen
        if not seen.ways_in:
            return
        for service in seen.checked_callers:
            subject, name = SeenCluster((service,)), json.dumps(service)
            if service not in seen.unkillable:
                self._add(templates.SERVICE_KILL_TEST, subject, service=name)
            if service in seen.with_volumes:
                self._add(templates.FULL_DISK_TEST, subject, service=name)
        for worker, cluster in seen.queues():
            store = self._description.group_of(cluster.services) or cluster.services[0]
            if not (self._why_unstoppable(cluster) or worker in seen.unkillable):
                values = {"worker": json.dumps(worker), "store": json.dumps(store)}
                self._add(templates.QUEUE_TEST, cluster, f"for {worker}", **values)

    # -- nodes and disks ---------------------------------------------------------------------------

    def _add_for_others(self) -> None:
        """Add the tests for services that are neither peers nor known stores."""
        seen = self._seen
        in_clusters = {service for cluster in seen.clusters for service in cluster.services}
        if readers := sorted(self._description.services_with("read") - in_clusters):
            self._add_down_and_up(SeenCluster(tuple(readers)))
        if others := sorted(set(seen.with_volumes) - in_clusters):
            self._add_disk_faults(SeenCluster(tuple(others)))
        if seen.clusters:
            services = set(map(service_of, seen.nodes))
            rebooted = seen.checked_callers if self._is_tested_as_a_whole else ()
            if unknown := sorted(services.difference(in_clusters, seen.s3, rebooted, [TEST])):
                self._omit("a kill or a partition", SeenCluster(tuple(unknown)), _UNKNOWN)
        elif seen.calls:
            _, callee = seen.calls[-1]
            self._add_outages(SeenCluster((callee,)), has_peers=False)
        elif seen.checked_callers and not self._is_tested_as_a_whole:
            self._add_outages(SeenCluster((seen.checked_callers[0],)), has_peers=False)
        elif not seen.checked_callers:
            self.omissions.append("No test of a kill or a partition: no services talked.")

    def _add_backups(self) -> None:
        for name in self._seen.backed_up:
            self._tests[templates.BACKUP_TESTS].append((name, {"store": json.dumps(name)}))
        for name in self._description.without_backups():
            self.omissions.append(f"No test of a backup for {name}: {_NO_BACKUPS}.")

    def _add_outages(self, cluster: SeenCluster, *, has_peers: bool = True) -> None:
        seen = self._seen
        victim = seen.nodes_of(_with_data(cluster))[-1]
        leader = self._leader_source(cluster)
        node = _node_source(victim, leader)
        victims = self._with_command("leader", cluster) if leader else [service_of(victim)]

        failover = seen.failover_of(cluster)
        is_alone = has_peers and len(seen.nodes_of(cluster.services)) == 1
        fails_over = failover and not is_alone and (leader or not failover.has_leader)

        outages: dict[str, dict[str, str]] = {}
        if refusals := [seen.unkillable[name] for name in victims if name in seen.unkillable]:
            self._omit("a kill", cluster, refusals[0])
        else:
            wait = self._wait_after_kill(fails_over=bool(fails_over))
            outages[templates.KILL_TEST] = {"fault": "Kill(node)", "wait": wait}

        if is_alone:
            self._rule_out(f"No test of a partition for {self._name_of(cluster)}: it has no peers.")
        elif service_of(victim) in seen.checked_callers and not seen.description.traffic:
            self._omit("a partition", cluster, "only `traffic` is sure to notice that")
        elif failover and fails_over:
            # A leader that still reaches its coordinator stays the leader.
            fault = "Isolate(node)" if failover.lease_s else self._cut_from_peers(cluster)
            more = templates.LOG_PROMISES if Kind.READ_LOG in self._kinds_of(cluster) else ""
            wait = templates.AWAIT_FAILOVER
            outages[templates.FAILOVER_TEST] = {"fault": fault, "wait": wait, "more": more}
            self._add_coordinators(cluster, failover)
        else:
            if failover or leader:
                self._omit("a failover", cluster, _NO_GROUP if failover else _NO_FAILOVER)
            fault = self._cut_from_peers(cluster) if has_peers else "Isolate(node)"
            wait = f"trial.watch({PARTITION_S})"
            outages[templates.PARTITION_TEST] = {"fault": fault, "wait": wait}

        # Prefer the partition: clients still reach the node, and a balancer repeats no request.
        if self._can_overwrite(cluster, has_outage=bool(outages)):
            last = list(outages.values())[-1]
            last.update(workload=templates.MIXED_WORKLOAD, more=f"    {self._promises(cluster)}\n")
        if outages and self._has_transactions(cluster):
            first = next(iter(outages.values()))
            # A trial has only one of these workloads, and a single server has no storm.
            if is_alone and "workload" in first:
                outages[templates.OVERWRITE_TEST] = first | {"wait": f"trial.watch({KILL_S})"}
            first.update(workload=templates.TRANSACTIONS, more=templates.ISOLATION)
        for template, values in outages.items():
            self._add(template, cluster, node=node, **{"workload": "", "more": "", **values})

    def _wait_after_kill(self, *, fails_over: bool) -> str:
        has_callers = bool(self._seen.checked_callers)
        if fails_over:
            return templates.AWAIT_CALLERS if has_callers else templates.AWAIT_SUCCESSOR
        if has_callers:
            return f"trial.watch({KILL_WITH_CALLERS_S})  # seconds; longer than quick retries last"
        return f"trial.watch({KILL_S})"

    def _kinds_of(self, cluster: SeenCluster) -> frozenset[Kind]:
        """Return what the driver of a cluster can send."""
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
        """Add the outage of each once, even if several stores share it."""
        for coordinator in self._seen.coordinators_of(cluster):
            if self._name_of(coordinator) in dict(self._tests[templates.COORDINATOR_TEST]):
                continue
            services = coordinator.services
            group = self._description.group_of(services)
            is_exact = group and len(self._description.groups[group]) == len(services)
            kind = "Kill" if self._seen.unkillable.keys().isdisjoint(services) else "Pause"
            faults = ", ".join(f'{kind}("{name}")' for name in ([group] if is_exact else services))
            seconds = str(failover.lease_s + LEASE_MARGIN_S)
            self._add(templates.COORDINATOR_TEST, coordinator, fault=faults, seconds=seconds)

    def _add_full_copy(self, cluster: SeenCluster) -> None:
        group = self._description.group_of(cluster.services)
        if reason := _why_no_full_copy(self._seen, cluster):
            self._omit("a full copy", cluster, reason)
        elif not self._leader_source(cluster):
            self._omit("a full copy", cluster, _NO_GROUP)
        else:
            kind = "Kill" if self._seen.unkillable.keys().isdisjoint(cluster.services) else "Pause"
            argument = f'"{group}"' if group else ""
            self._add(templates.FULL_COPY_TEST, cluster, kind=kind, group=argument)

    def _why_unstoppable(self, cluster: SeenCluster) -> str:
        return next(filter(None, map(self._seen.unkillable.get, cluster.services)), "")

    def _add_roll(self, cluster: SeenCluster) -> None:
        if reason := self._why_unstoppable(cluster):
            self._omit("a rolling restart", cluster, reason)
            return
        self._add(templates.ROLL_TEST, cluster, nodes=self._names_source(cluster.services))

    def _names_source(self, names: Sequence[str]) -> str:
        """Return the argument of a fault that takes a group, a service or a list."""
        group = self._description.group_of(names)
        if group and len(self._description.groups[group]) == len(names):
            names = (group,)
        return json.dumps(names[0] if len(names) == 1 else names)

    def _add_down_and_up(self, cluster: SeenCluster) -> None:
        """A store also needs what its coordinator keeps."""
        seen = self._seen
        if self._is_tested_as_a_whole:
            return
        services = seen.with_callees(cluster.services)
        reasons = [seen.unkillable.get(name) for name in services]
        if not seen.description.copy:  # a copy needs no restore
            with_mounts = (name for name in services if name not in seen.without_mounts)
            reasons += map(seen.why_no_rot.get, with_mounts)
        if not (self._with_command("read", cluster) or seen.stores_objects(cluster)):
            reasons.append(_NO_WORKLOAD)
        if reason := next(filter(None, reasons), ""):
            self._omit("`down` and `up`", cluster, reason)
        else:
            nodes = self._names_source(services)
            self._add(templates.DOWN_TEST, cluster, nodes=nodes, guard=self._guard("fault"))

    def _add_storm(self, cluster: SeenCluster) -> None:
        nodes = self._description.group_of(cluster.services) or cluster.services
        self._add(templates.STORM_TEST, cluster, nodes=json.dumps(nodes))

    def _can_overwrite(self, cluster: SeenCluster, *, has_outage: bool) -> bool:
        """Return whether a test can have the mixed workload, and note the reason if not."""
        kinds = self._kinds_of(cluster)
        if kinds and Kind.PUT not in kinds:  # it has nothing that could be overwritten
            return False
        subject = "overwrites and deletes"
        has_commands = self._with_command("put", cluster) and self._with_command("get", cluster)
        if not (has_commands or self._seen.stores_objects(cluster)):
            self._omit(subject, cluster, _NO_KEYS)
            return False
        if not has_outage:
            self._omit(subject, cluster, "it can be neither cut off nor killed")
        return has_outage

    def _promises(self, cluster: SeenCluster) -> str:
        seen = self._seen
        # The user's own commands or settings may ask for less than the store can promise.
        is_own = seen.description.put or seen.description.stores
        if not (cluster.store and cluster.store.is_linearizable) or is_own:
            return templates.NO_KNOWN_PROMISE
        # An expectation covers every store of the workload.
        has_others = seen.s3 or self._description.services_with("put").difference(cluster.services)
        if has_others or len(seen.nodes_of(cluster.services)) < MIN_FAILOVER_NODES:
            return templates.NO_KNOWN_PROMISE
        return templates.LINEARIZABLE.format(store=cluster.store.name)

    def _add_disk_faults(self, cluster: SeenCluster) -> None:
        faults = "bit rot" if self._is_tested_as_a_whole else "a power failure or bit rot"
        seen = self._seen
        holders = [node for node in seen.nodes_of(_with_data(cluster)) if node in seen.holders]
        together = [cluster, *seen.coordinators_of(cluster)]
        readers = {service for one in together for service in self._with_command("read", one)}
        without_volume = readers.difference(seen.with_volumes)
        if self._is_tested_as_a_whole and self._is_application(cluster):
            name = self._name_of(cluster)
            self._rule_out(f"No test of bit rot for {name}: that only aims at the data of stores.")
        elif reasons := list(filter(None, map(seen.why_no_rot.get, cluster.services))):
            self._omit(faults, cluster, reasons[0])
        elif not (seen.s3 or self._description.services_with("write")):
            self._omit(faults, cluster, _NO_WORKLOAD)
        elif not holders and (folders := self._unmounted_folders(cluster)):
            self._omit(faults, cluster, f"its data is in no volume. Give it one at {folders[0]}")
        elif not holders:
            self._omit(faults, cluster, "no data of the workload was found in a volume")
            tried = seen.tried_store(cluster)
            if self._is_tested_as_a_whole and (cluster.store is None or (tried and tried.is_cache)):
                self.inapplicable.append(self.omissions[-1])  # bit rot only aims at that data
        elif without_volume:
            self._omit(faults, cluster, f"{min(without_volume)} has no volume to roll back")
        else:
            self._add_rot_among(holders, cluster)
            if not self._is_tested_as_a_whole:
                self._add_power_loss(cluster)

    def _is_application(self, cluster: SeenCluster) -> bool:
        """Return whether these are callers that keep none of straybit's own writes."""
        seen = self._seen
        has_data = not set(seen.holders).isdisjoint(seen.nodes_of(cluster.services))
        return set(cluster.services) <= set(seen.checked_callers) and not has_data

    def _unmounted_folders(self, cluster: SeenCluster) -> list[str]:
        return [path for name, path in self._seen.unmounted if service_of(name) in cluster.services]

    def _add_power_loss(self, cluster: SeenCluster) -> None:
        """All nodes with data fail together, since any one of them could hide the others' loss."""
        with_volumes = set(self._seen.with_volumes)
        services = with_volumes.intersection(_with_data(cluster))
        group = self._description.group_of(services)
        if len(services) == 1:
            nodes = services.pop()
        elif group and with_volumes.issuperset(self._description.groups[group]):
            nodes = group
        else:
            self._omit(
                "a power failure", cluster, "no entry of `groups` has just its nodes with data"
            )
            return
        self._add(templates.POWER_TEST, cluster, nodes=nodes, guard=self._guard(f'"{nodes}"'))

    def _add_rot_among(self, holders: Sequence[str], cluster: SeenCluster) -> None:
        service = service_of(holders[-1])
        role = cluster.roles.get(service)
        if role and role.needs_flush and not self._seen.tried_store(cluster):
            self._omit("bit rot", cluster, "only a driver can move its data into its files")
            return
        # A follower may replace the damage with its leader's copy, without ever checking it.
        leaders = self._seen.nodes_of(self._with_command("leader", cluster))
        has_leader = bool(leaders) and set(leaders) <= set(holders)
        node = _node_source(holders[-1], self._leader_source(cluster) if has_leader else "")

        for files in role.files if role and role.files else [DataFiles()]:
            fault = f'BitRot(node, path="{files.path}")' if files.path else "BitRot(node)"
            body = self._expectation(files.check)
            if service in self._seen.description.read:
                body = templates.WITH_USERS_READ.format(rest=body)
            values = {"node": node, "fault": fault, "body": body, "guard": self._guard("node")}
            self._add(templates.ROT_TEST, cluster, files.name, **values)

    # -- messages ----------------------------------------------------------------------------------

    def _add_upload(self) -> None:
        seen = self._seen
        service = seen.balancer or next(iter(seen.s3), None)
        if service is None:
            self._rule_out("No test of MD5: no published port answered like an S3 server.")
            return
        if seen.balancer:
            fault = f'FaultyBalancer("{service}")'
        else:
            with_port = link_name(TEST, service, seen.s3[service].settings.port)
            link = with_port if with_port in seen.links else link_name(TEST, service)
            fault = (
                f'BitFlip("{link}", message="request", identity="PUT /*/*", field="body", bit=0)'
            )
        self._add(templates.MD5_TEST, SeenCluster((service,)), fault=fault)

    def _add_message(self, cluster: SeenCluster) -> None:
        flip = self._routine_flip(cluster, [FieldClass.CHECKSUM])
        check = cluster.store.message_check if cluster.store else CRC_CHECK
        if flip and check in self._description.checks:
            self._add(templates.CRC_TEST, cluster, flip=as_source(flip), check=check)
            return
        if self._seen.only_gossips(cluster):
            flip = flip or self._routine_flip(cluster, [FieldClass.PAYLOAD, *FieldClass])
        if flip:
            self._add(
                templates.MESSAGE_TEST, cluster, flip=as_source(flip), expectation=_NO_KNOWN_LINE
            )
        else:
            self._omit("a CRC", cluster, "no routine message had one that straybit can locate")

    def _routine_flip(self, cluster: SeenCluster, classes: Sequence[FieldClass]) -> Flip | None:
        """Return a flip in a field of the first class that the nodes keep sending."""
        messages = self._seen.messages_within(cluster)
        survey = LinkSurvey(ports={}, names=NodeNames(self._seen.nodes, self._description.groups))
        for field_class in classes:
            for flip in frequent_flips(messages, survey, field_class, min_span_s=ROUTINE_S):
                aim = flip.aim
                assert isinstance(aim, FieldAim)
                # The start of an encrypted datagram is a header, which its seal may not cover.
                sizes = [
                    message.size_of(field)
                    for message in messages
                    if message.kind == aim.kind and (field := message.field(aim.field))
                ]
                return replace(flip, aim=replace(aim, bits=(min(sizes) // 2 * 8,)))
        return None

    def _add_write(self, cluster: SeenCluster) -> None:
        fault = "a changed write"
        readers = self._with_command("read", cluster)
        has_commands = readers and self._with_command("write", cluster)
        group = self._description.group_of(readers or cluster.services)
        if not (has_commands or self._seen.stores_objects(cluster)):
            self._omit(fault, cluster, _NO_WORKLOAD)
        elif has_commands and len(self._seen.nodes_of(_with_data(cluster))) == 1:
            self._omit(fault, cluster, "only one of its nodes keeps data")
        elif group is None:
            self._omit(fault, cluster, "no entry of `groups` has these services")
        else:
            self._add(templates.WRITE_TEST, cluster, group=group, expectation=_NO_KNOWN_LINE)


def _as_list(template: str, sentences: Sequence[str]) -> str:
    texts = (json.dumps(gate.mask(line), ensure_ascii=False) for line in sentences)
    lines = "".join(f"    {text},\n" for text in texts)
    return template.format(lines=lines) if lines else ""


def _why_no_full_copy(seen: SeenApplication, cluster: SeenCluster) -> str:
    facts = cluster.store.full_copy if cluster.store else None
    tried = seen.tried_store(cluster)
    if facts is None:
        return "straybit cannot tell when a node of this store gets one"
    if tried is None or tried.error:
        return "it has no working driver"
    if facts.refusal:
        return "its nodes take none by themselves, so trial.outrun_log() may leave one broken"
    if len(seen.nodes_of(_with_data(cluster))) < facts.min_nodes:
        return f"that takes {facts.min_nodes} nodes with data"
    return tried.why_no_copy_test


def _node_source(node: str, leader: str) -> str:
    return f'{leader}  # or any node, such as "{node}"' if leader else f'"{node}"'


def _with_data(cluster: SeenCluster) -> Collection[str]:
    """Return the services whose role is to keep data, or all if that is not known."""
    return [service for service, role in cluster.roles.items() if role.files] or cluster.services


def _suffixes(subjects: Sequence[str]) -> list[str]:
    """Return what tells the names of the same test on these subjects apart."""
    if len(subjects) == 1:
        return [""]
    suffixes = ["_in_" + re.sub(r"\W+", "_", subject) for subject in subjects]
    if len(set(suffixes)) < len(suffixes):
        return [f"{suffix}_{number}" for number, suffix in enumerate(suffixes, 1)]
    return suffixes
