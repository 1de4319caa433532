"""Draft a chaos suite from what was seen of an application. This module does no I/O."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from straybit.targets.compose.hints import Hints
from straybit.targets.compose.traffic import TEST, link_ends, link_name

CHECK = "gossip-crc"
GROUP = "peers"

_MD5_TEST = """
def test_md5_rejects_a_changed_upload(cluster):
    fault = {fault}
    with cluster.trial(fault, checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")  # nothing wrong was stored or returned
"""
_CRC_TEST = """
def test_the_crc_rejects_a_flipped_bit(cluster):
    # {comment}
    flip = BitFlip("{link}", {aim})
    with cluster.trial(flip) as trial:
        trial.expect_detected(by={check})
    trial.expect_contained()
"""
_PARTITION_TEST = """
def test_a_partition_heals(cluster):
    with cluster.partition("{service}") as partition:
        with cluster.expect_recovery():
            partition.heal()
"""


@dataclass(frozen=True, kw_only=True)
class _Gossip:
    """How to test the checksum of a protocol."""

    aim: str
    comment: str
    pattern: str
    traffic: str


_UNKNOWN_GOSSIP = _Gossip(
    aim='value="19.99"',
    comment='Replace 19.99 by a value that this node sends. For a reply, add direction="down".',
    pattern="PATTERN  # the line that a node logs when it rejects a message",
    traffic="sends the flip's value; omit this if the nodes send it by themselves",
)
_KNOWN_GOSSIP = {
    "memberlist": _Gossip(
        aim='message="user", identity="crc *", field="crc", bit=0',
        comment='memberlist sends some messages without a CRC; try the identity "no-crc *".',
        pattern="invalid checksum for UDP packet  # Alertmanager logs it only at the level debug",
        traffic="makes the node gossip, and leaves its `state` the same",
    )
}


@dataclass(frozen=True, kw_only=True)
class SeenApplication:
    """What was seen of an application.

    `images` has the image of each running service, and `links` the wire of each link in use.
    `s3_ports` has the port of each service that answered like an S3 server.
    `hints` is what its file already has.
    """

    images: Mapping[str, str]
    links: Mapping[str, str]
    s3_ports: Mapping[str, int]
    hints: Hints


class SuiteDraft:
    """Those of the README's three tests that fit an application, and the hints that they need."""

    def __init__(self, seen: SeenApplication) -> None:
        self._seen = seen
        self._calls = {
            link: link_ends(link) for link in sorted(seen.links) if link_ends(link)[0] != TEST
        }
        s3_services = list(seen.hints.s3 or seen.s3_ports)
        self._balancer = next(filter(self._forwards_http, s3_services), None)
        self._s3 = self._balancer or next(iter(s3_services), None)
        self._peer_link = self._find_peer_link()
        self._peers = self._find_peers()
        self._gossip = _KNOWN_GOSSIP.get(seen.links.get(self._peer_link, ""), _UNKNOWN_GOSSIP)
        callees = [callee for _, callee in self._calls.values()]
        self._isolated = (self._peers or callees or [""])[-1]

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
            if caller not in (self._balancer, callee) and (
                is_mutual or images.get(caller) == images.get(callee)
            ):
                is_known = self._seen.links[link] in _KNOWN_GOSSIP
                candidates.append((not is_known, not is_mutual, link))
        return min(candidates)[-1] if candidates else ""

    def _find_peers(self) -> list[str]:
        """Return the ends of the peer link, and the services of their kind that they talk to."""
        ends = set(self._calls.get(self._peer_link, ()))
        images = {self._seen.images.get(end) for end in ends}
        peers = set(ends)
        for pair in self._calls.values():
            if ends.intersection(pair):
                peers.update(name for name in pair if self._seen.images.get(name) in images)
        return sorted(peers - {self._balancer})

    # -- results -----------------------------------------------------------------------------------

    def source(self) -> str:
        """Return the text of the test module, or an empty string if no test fits."""
        tests = "\n".join(self._tests())
        if not tests:
            return ""
        head = '"""MD5, CRC and recovery on the services of the compose file in pytest.ini."""\n'
        if names := [name for name in ("BitFlip", "FaultyBalancer") if f"{name}(" in tests]:
            head += f"\nfrom straybit import {', '.join(names)}\n"
        return f"{head}\n{tests}"

    def _tests(self) -> Iterator[str]:
        if self._balancer:
            yield _MD5_TEST.format(fault=f'FaultyBalancer("{self._balancer}")')
        elif self._s3:
            aim = 'message="request", identity="PUT /*/*", field="body", bit=0'
            yield _MD5_TEST.format(fault=f'BitFlip("{self._client_link()}", {aim})')
        if self._peer_link:
            yield _CRC_TEST.format(
                comment=self._gossip.comment,
                link=self._peer_link,
                aim=self._gossip.aim,
                check=json.dumps(next(iter(self._seen.hints.checks), CHECK)),
            )
        if self._isolated:
            yield _PARTITION_TEST.format(service=self._isolated)

    def _client_link(self) -> str:
        service = self._s3 or ""
        with_port = link_name(TEST, service, self._seen.s3_ports.get(service))
        return with_port if with_port in self._seen.links else link_name(TEST, service)

    def omissions(self) -> Iterator[str]:
        """Yield a sentence for each test that does not fit."""
        if not self._s3:
            yield "There is no test of MD5: no published port answered like an S3 server."
        if not self._peer_link:
            yield "There is no test of a CRC: no two nodes of the same kind talked to each other."
        if not self._isolated:
            yield "There is no test of a partition: no service talked to another one."

    def missing_hints(self) -> Iterator[str]:
        """Yield the lines that `x-straybit` lacks. The user replaces the words in capitals."""
        hints = self._seen.hints
        if self._s3 and not hints.s3:
            port = self._seen.s3_ports[self._s3]
            yield "s3:"
            yield f"  {self._s3}: {{port: {port}, access_key: KEY, secret_key: SECRET}}"
        if self._peers:
            yield from self._missing_hints_for_peers()
        elif self._isolated and not (self._balancer or hints.traffic or hints.healthy):
            yield f"traffic: COMMAND  # uses the application, and fails without {self._isolated}"

    def _missing_hints_for_peers(self) -> Iterator[str]:
        hints = self._seen.hints
        lacks_health = hints.healthy.keys().isdisjoint(self._peers)
        lacks_state = hints.state.keys().isdisjoint(self._peers)
        groups = [name for name, members in hints.groups.items() if sorted(members) == self._peers]
        group = groups[0] if groups else GROUP
        if not groups and (lacks_health or lacks_state):
            yield "groups:"
            yield f"  {group}: [{', '.join(self._peers)}]"
        if not hints.checks:
            yield "checks:"
            yield f"  {CHECK}: {self._gossip.pattern}"
        if lacks_health:
            yield "healthy:"
            yield f"  {group}: COMMAND  # succeeds only while the node sees all the others"
        if lacks_state:
            yield "state:"
            yield f"  {group}: COMMAND  # prints what the node holds, without times and counters"
        if not hints.traffic:
            sender, _ = self._calls[self._peer_link]
            yield "traffic:"
            yield f"  {sender}: COMMAND  # {self._gossip.traffic}"
