"""Draft the tests that flip a bit in a message. This module does no I/O."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from straybit.targets.compose.drafting import templates
from straybit.targets.compose.drafting.outline import (
    NO_KNOWN_LINE,
    NO_WORKLOAD,
    Family,
    with_data,
)
from straybit.targets.compose.drafting.seen import ROUTINE_S, SeenCluster
from straybit.targets.compose.network.node_names import NodeNames
from straybit.targets.compose.network.seen_flips import as_source, frequent_flips
from straybit.targets.compose.network.survey import LinkSurvey
from straybit.targets.compose.network.traffic import TEST, link_name
from straybit_faults.flip import FieldAim, Flip
from straybit_faults.wire import FieldClass

CRC_CHECK = "gossip-crc"
"""The name that the manual uses for the pattern of a failed CRC in gossip."""


class MessageTests(Family):
    """Drafts the tests that flip a bit in an upload, a write, or a message between nodes."""

    def add_upload(self) -> None:
        """Draft a test that flips a bit in an S3 upload, which the MD5 check must reject."""
        seen = self._seen
        service = seen.balancer or next(iter(seen.s3), None)
        if service is None:
            if any(one.store and one.store.s3_keys is not None for one in seen.clusters):
                self._outline.omissions.append(
                    "No test of MD5: no published port answered like an S3 server."
                )
            return
        if seen.balancer:
            fault = f'FaultyBalancer("{service}")'
        else:
            with_port = link_name(TEST, service, seen.s3[service].settings.port)
            link = with_port if with_port in seen.links else link_name(TEST, service)
            fault = (
                f'BitFlip("{link}", message="request", identity="PUT /*/*", field="body", bit=0)'
            )
        self._outline.add(templates.MD5_TEST, SeenCluster((service,)), fault=fault)

    def add_message(self, cluster: SeenCluster) -> None:
        """Draft a test that flips a bit in a message which peer nodes send periodically."""
        flip = self._routine_flip(cluster, [FieldClass.CHECKSUM])
        check = cluster.store.message_check if cluster.store else CRC_CHECK
        if flip and check in self._description.checks:
            self._outline.add(templates.CRC_TEST, cluster, flip=as_source(flip), check=check)
            return
        if self._seen.only_gossips(cluster):
            flip = flip or self._routine_flip(cluster, [FieldClass.PAYLOAD, *FieldClass])
        if flip:
            self._outline.add(
                templates.MESSAGE_TEST, cluster, flip=as_source(flip), expectation=NO_KNOWN_LINE
            )
        else:
            self._outline.omit(
                "a CRC", cluster, "no routine message had one that straybit can locate"
            )

    def _routine_flip(self, cluster: SeenCluster, classes: Sequence[FieldClass]) -> Flip | None:
        """Choose a flip for a drafted test, in a message that peer nodes send periodically.

        Return None if there is none. `classes` are the kinds of field to aim at, such as checksums,
        in order of preference.
        """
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

    def add_write(self, cluster: SeenCluster) -> None:
        """Draft a test that flips a bit in a write on its way to a store's replica."""
        fault = "a changed write"
        readers = self._outline.with_command("read", cluster)
        has_commands = readers and self._outline.with_command("write", cluster)
        group = self._description.group_of(readers or cluster.services)
        if not (has_commands or self._seen.stores_objects(cluster)):
            self._outline.omit(fault, cluster, NO_WORKLOAD)
        elif has_commands and len(self._seen.nodes_of(with_data(cluster))) == 1:
            self._outline.omit(fault, cluster, "only one of its nodes keeps data")
        elif group is None:
            self._outline.omit(fault, cluster, "no entry of `groups` has these services")
        else:
            self._outline.add(templates.WRITE_TEST, cluster, group=group, expectation=NO_KNOWN_LINE)
