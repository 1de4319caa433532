"""Draft a chaos suite from what was seen of an application. This module does no I/O."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.evidence.check_advice import DISK_CHECK
from straybit.targets.compose.network.seen_flips import as_source, frequent_flips
from straybit.targets.compose.network.survey import LinkSurvey
from straybit.targets.compose.network.traffic import TEST, link_ends, link_name, link_nodes
from straybit.targets.compose.node_names import NodeNames
from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.wire import Direction, FieldClass

CRC_CHECK = "gossip-crc"
WRITE_CHECK = "checksum"
GROUP = "peers"
ROUTINE_S = 3.0
"""Messages that were sent for a shorter time, such as those of a join, may never come again."""

_MD5_TEST = """
def test_md5_rejects_a_changed_upload(cluster):
    fault = {fault}
    with cluster.trial(fault, checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")  # nothing wrong was stored or returned
"""
_CRC_TEST = """
def test_the_crc_rejects_a_flipped_bit(cluster):
    flip = {flip}
    with cluster.trial(flip) as trial:
        trial.expect_detected(by={check})
"""
_WRITE_TEST = """
def test_a_replica_rejects_a_changed_write(cluster):
    with cluster.trial(BitFlip("{group}:{group}", write=True)) as trial:
        # If your nodes reject it without a log line, write `pass`. Wrong data still fails the test.
        trial.expect_detected(by={check})
"""
_KILL_TEST = """
def test_a_killed_node_comes_back(cluster):
    node = {node}
    with cluster.trial(Kill(node)) as trial:
        trial.watch(2)
    trial.expect_recovered()
"""
_PARTITION_TEST = """
def test_a_partition_heals(cluster):
    node = {node}
    with cluster.trial(Isolate(node{within})) as trial:
        trial.watch(15)  # seconds; longer than an election or a failover takes
    trial.expect_recovered()
"""
_ROT_TEST = """
def test_bit_rot_is_detected(cluster):
    with cluster.trial(BitRot("{node}")) as trial:  # path="*.db" would choose the file
        trial.expect_detected()
{repair}    trial.expect_contained()
"""
_REPAIR = (
    "        trial.expect_repaired(within_s=30)  # remove this if a node may refuse to start\n"
)
_FAULTS = ("BitFlip", "BitRot", "FaultyBalancer", "Isolate", "Kill")
_DATA_COMMANDS = {
    "write": "stores $$ID as a value, and fails unless that was acknowledged",
    "read": "prints all these values, from the node's own copy if it can",
    "leader": "succeeds only in the leader; if there is none, name a node in the tests",
}

_UNKNOWN_PATTERN = "PATTERN  # logged for a rejected message; if unsure, leave it for one run"
_MEMBERLIST = "memberlist"
_MEMBERLIST_PATTERN = (
    "invalid checksum for UDP packet  # Alertmanager logs it only at the level debug"
)
_MEMBERLIST_GOSSIP = FieldAim("user", 0, "crc", (0,), identity="crc *")
"""Idle nodes may send nothing with a CRC. The user's `traffic` then provokes this message."""


@dataclass(frozen=True, kw_only=True)
class SeenApplication:
    """What was seen of an application.

    `images` has the image of each running service, and `links` the wire of each link in use.
    `s3_ports` has the port of each service that answered like an S3 server.
    `hints` is what its file already has.
    `with_volumes` are the services that can write to a volume.
    """

    images: Mapping[str, str]
    links: Mapping[str, str]
    s3_ports: Mapping[str, int]
    hints: Hints
    messages: Sequence[CapturedMessage] = ()
    with_volumes: Sequence[str] = ()


class SuiteDraft:
    """The tests that fit an application, and the hints that they need."""

    def __init__(self, seen: SeenApplication) -> None:
        self._seen = seen
        self._calls = {
            link: link_ends(link) for link in sorted(seen.links) if link_ends(link)[0] != TEST
        }
        s3_services = list(seen.hints.s3 or seen.s3_ports)
        self._balancer = next(filter(self._forwards_http, s3_services), None)
        self._s3 = self._balancer or next(iter(s3_services), None)
        self._peers = self._find_peers()
        self._group = self._name_group()
        nodes = sorted({node for link in self._calls for node in link_nodes(link)})
        self._names = NodeNames(nodes, {self._group: self._peers})
        callees = [link_nodes(link)[1] for link in self._calls]
        self._victim = (self._names.members(self._group) or callees or [""])[-1]

        self._messages = [message for message in seen.messages if self._joins_peers(message.link)]
        wires = {wire for link, wire in seen.links.items() if self._joins_peers(link)}
        self._wires = wires.union(message.wire for message in self._messages)
        self._only_gossip = self._wires == {_MEMBERLIST}
        """Whether the peers have no protocol that could replicate a write."""
        self._changes_write = bool(self._peers) and not self._only_gossip
        behind_s3 = {callee for caller, callee in self._calls.values() if caller == self._s3}
        stores_objects = not {self._s3, *behind_s3}.isdisjoint(self._peers)
        self._needs_commands = self._changes_write and not stores_objects
        """Whether only `write` and `read` can reach the data of the peers."""
        stores = [*seen.hints.read, *sorted(behind_s3), self._s3]
        if self._changes_write:
            stores = [*self._peers, *stores]
        self._rotten = next((name for name in stores if name in seen.with_volumes), None)
        """A service with a volume that the workload's data should reach."""

    def _forwards_http(self, service: str) -> bool:
        for link, (caller, callee) in self._calls.items():
            is_one_way = (callee, caller) not in self._calls.values()
            if caller == service and is_one_way and self._seen.links[link] == "http1":
                return True
        return False

    def _find_peer_link(self) -> str:
        """Return a link between two nodes of a cluster, or an empty string.

        Such nodes have the same image, or call each other.
        """
        images = self._seen.images
        candidates = []
        for link, (caller, callee) in self._calls.items():
            is_mutual = (callee, caller) in self._calls.values()
            if caller != self._balancer and (is_mutual or images.get(caller) == images.get(callee)):
                is_known = self._seen.links[link] == _MEMBERLIST
                candidates.append((not is_known, not is_mutual, link))
        return min(candidates)[-1] if candidates else ""

    def _find_peers(self) -> list[str]:
        """Return the ends of a peer link, and all services of their kind that these can reach."""
        peers = list(self._calls.get(self._find_peer_link(), ()))
        images = {self._seen.images.get(peer) for peer in peers}
        for peer in peers:
            partners = {name for pair in self._calls.values() if peer in pair for name in pair}
            new = partners.difference(peers, [self._balancer])
            peers += [name for name in new if self._seen.images.get(name) in images]
        return sorted(set(peers) - {self._balancer})

    def _name_group(self) -> str:
        """Return the group of the peers, or an unused name for it."""
        groups = self._seen.hints.groups
        for name, members in groups.items():
            if sorted(members) == self._peers:
                return name
        name = GROUP
        while name in groups or name in self._seen.images:
            name = f"all-{name}"
        return name

    def _joins_peers(self, link: str) -> bool:
        return set(link_ends(link)).issubset(self._peers)

    def _seen_checksum(self) -> Flip | None:
        """Return a flip in the checksum that the peers have sent most often."""
        survey = LinkSurvey(ports={}, names=self._names)
        flips = frequent_flips(self._messages, survey, FieldClass.CHECKSUM, min_span_s=ROUTINE_S)
        return next(flips, None)

    def _crc_flip(self) -> Flip | None:
        flip = self._seen_checksum()
        if flip is None and self._only_gossip:
            return Flip(Link(self._group, self._group), Direction.UP, _MEMBERLIST_GOSSIP)
        return flip

    # -- results -----------------------------------------------------------------------------------

    def source(self) -> str:
        """Return the text of the test module, or an empty string if no test fits."""
        tests = "\n".join(self._tests())
        if not tests:
            return ""
        head = '"""Checksums and recovery of the services of the compose file in pytest.ini."""\n'
        if names := [name for name in _FAULTS if f"{name}(" in tests]:
            head += f"\nfrom straybit import {', '.join(names)}\n"
        return f"{head}\n{tests}"

    def _tests(self) -> Iterator[str]:
        if self._balancer:
            yield _MD5_TEST.format(fault=f'FaultyBalancer("{self._balancer}")')
        elif self._s3:
            aim = 'message="request", identity="PUT /*/*", field="body", bit=0'
            yield _MD5_TEST.format(fault=f'BitFlip("{self._client_link()}", {aim})')
        if flip := self._crc_flip():
            yield _CRC_TEST.format(flip=as_source(flip), check=self._check(CRC_CHECK))
        if self._victim:
            node = f'"{self._victim}"'
            if self._needs_commands or self._seen.hints.leader:
                node = f"cluster.leader()  # or any node, such as {node}"
            within = f', within="{self._group}"' if self._peers else ""
            yield _KILL_TEST.format(node=node)
            yield _PARTITION_TEST.format(node=node, within=within)
        if self._rotten:
            node = (self._names.members(self._rotten) or [self._rotten])[0]
            yield _ROT_TEST.format(node=node, repair=_REPAIR if self._rotten in self._peers else "")
        # This test comes last, because a cluster that fails it may stay damaged.
        if self._changes_write:
            yield _WRITE_TEST.format(group=self._group, check=self._check(WRITE_CHECK))

    def _check(self, name: str) -> str:
        """Return a check's name in quotes. If the file only has other checks, take the first."""
        checks = self._seen.hints.checks
        return json.dumps(name if name in checks else next(iter(checks), name))

    def _client_link(self) -> str:
        service = self._s3 or ""
        with_port = link_name(TEST, service, self._seen.s3_ports.get(service))
        return with_port if with_port in self._seen.links else link_name(TEST, service)

    def omissions(self) -> Iterator[str]:
        """Yield a sentence for each test that does not fit."""
        if not self._s3:
            yield (
                "There is no test of MD5: no published port answered like an S3 server. "
                "If one is, name it under `s3` in x-straybit, and run init again."
            )
        if not self._peers:
            yield "There is no test of a CRC: no two nodes of the same kind talked to each other."
        elif self._crc_flip() is None:
            yield "There is no test of a CRC: no routine message had one that straybit can locate."
        if not self._victim:
            yield "There is no test of a kill or a partition: no service talked to another one."
        if self._seen.with_volumes and not self._rotten:
            yield "There is no test of bit rot: no service with a volume has `s3` or `read`."

    def missing_hints(self) -> Iterator[str]:
        """Yield the lines that `x-straybit` lacks. The user replaces the words in capitals."""
        hints = self._seen.hints
        if self._s3 and not hints.s3:
            port = self._seen.s3_ports[self._s3]
            yield "s3:"
            yield f"  {self._s3}: {{port: {port}, access_key: KEY, secret_key: SECRET}}"
        if self._peers:
            yield from self._missing_hints_for_peers()
        elif self._victim and not (self._balancer or hints.traffic or hints.healthy):
            yield f"traffic: COMMAND  # uses the application, and fails without {self._victim}"
        if self._rotten:
            yield from self._missing_hints_for_rot()

    def _missing_hints_for_rot(self) -> Iterator[str]:
        hints = self._seen.hints
        if not hints.checks and not self._peers:
            yield from self._checks()
        if not set(self._seen.with_volumes).issubset(hints.may_restore):
            names = ", ".join(self._seen.with_volumes)
            yield f"may_restore: [{names}]  # bit rot rolls their volumes back after its test"

    def _missing_hints_for_peers(self) -> Iterator[str]:
        hints = self._seen.hints
        group = self._group
        if group not in hints.groups:
            yield "groups:"
            yield f"  {group}: [{', '.join(self._peers)}]"
        if not hints.checks:
            yield from self._checks()
        yield from self._command("healthy", "succeeds only while the node sees all the others")
        if self._only_gossip:
            yield from self._command("state", "prints what the node holds, without times or counts")
            if not hints.traffic and self._seen_checksum() is None:
                yield "traffic:"
                yield f"  {self._peers[0]}: COMMAND  # makes it gossip, and leaves `state` the same"

        optional = "" if self._needs_commands else "# "
        for key, purpose in _DATA_COMMANDS.items():
            for line in self._command(key, purpose):
                yield optional + line

    def _checks(self) -> Iterator[str]:
        yield "checks:"
        if self._crc_flip():
            pattern = _MEMBERLIST_PATTERN if _MEMBERLIST in self._wires else _UNKNOWN_PATTERN
            yield f"  {CRC_CHECK}: {pattern}"
        if self._changes_write:
            yield f"  {WRITE_CHECK}: {_UNKNOWN_PATTERN}"
        if self._rotten:
            yield f"  {DISK_CHECK}: PATTERN  # logged for a damaged file"

    def _command(self, key: str, purpose: str) -> Iterator[str]:
        """Yield the lines of a command for the peers, unless they have one."""
        if getattr(self._seen.hints, key).keys().isdisjoint(self._peers):
            yield f"{key}:"
            yield f"  {self._group}: COMMAND  # {purpose}"
