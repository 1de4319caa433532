"""The suite that `straybit init --file` drafts."""

import ast

from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.scaffold.draft import SeenApplication, SuiteDraft
from straybit_faults.wire import Direction, Field, FieldClass

IMAGES = {"edge": "nginx", "blobs": "minio", "a": "node", "b": "node", "c": "node"}


def draft_for(links, s3_ports=(), messages=(), volumes=(), **hints):
    seen = SeenApplication(
        images=IMAGES,
        links=links,
        s3_ports=dict(s3_ports),
        hints=Hints(**hints),
        messages=messages,
        with_volumes=volumes,
    )
    draft = SuiteDraft(seen)
    ast.parse(draft.source())
    return draft


def test_a_whole_cluster_gets_all_tests():
    """The balancer is preferred to the server behind it, although both answer as S3."""
    links = {"edge:blobs": "http1", "a:b": "memberlist", "c:a": "memberlist", "a:blobs": "http1"}
    draft = draft_for(links, {"blobs": 9000, "edge": 80})
    for call in ('FaultyBalancer("edge")', 'BitFlip("peers:peers", message=', 'node = "c"'):
        assert call in draft.source()
    lines = list(draft.missing_hints())
    assert "  peers: [a, b, c]" in lines
    assert "  edge: {port: 80, access_key: KEY, secret_key: SECRET}" in lines
    assert len([line for line in lines if not line.startswith("#")]) < 15
    assert list(draft.omissions()) == []


def test_a_server_without_a_balancer_gets_a_flip_on_its_own_port():
    """The tests that don't fit are named."""
    draft = draft_for({"test:blobs": "http1", "test:blobs..9000": "http1"}, {"blobs": 9000})
    assert 'BitFlip("test:blobs..9000"' in draft.source()
    assert len(list(draft.omissions())) == 2


def test_what_the_file_has_is_used_and_not_printed():
    """That includes the names of its groups and checks."""
    draft = draft_for(
        {"a:b": "turns"},
        groups={"ring": ("b", "a")},
        checks={"seal": "x"},
        healthy={"a": "true"},
        traffic="true",
    )
    assert 'by="seal"' in draft.source()
    assert 'BitFlip("ring:ring", write=True)' in draft.source()
    assert list(draft.missing_hints())[::2] == ["write:", "read:", "leader:"]


def test_an_idle_application_gets_no_suite():
    """A suite without tests would pass."""
    assert draft_for({"test:edge": "http1"}).source() == ""


def test_replicas_are_peers_whose_leader_is_killed_and_cut_off():
    """The partition outlasts an election, and leaves the clients connected."""
    draft = draft_for({"a#1:a#2": "turns"})
    for call in ("cluster.leader()", "Kill(node)", 'Isolate(node, within="peers")', "watch(15)"):
        assert call in draft.source()
    assert "  peers: [a]" in draft.missing_hints()


def ping_at(seconds):
    return CapturedMessage(
        link="b:a",
        wire="memberlist",
        connection=0,
        direction=Direction.UP,
        kind="ping",
        identity="crc udp plain b",
        data=bytes(9),
        fields=(Field("crc", 1, 4, FieldClass.CHECKSUM),),
        at=seconds,
    )


def test_a_checksum_that_was_seen_is_flipped():
    """The nodes send it by themselves, so they need no traffic."""
    draft = draft_for({"b:a": "memberlist"}, messages=[ping_at(0), ping_at(4)])
    assert '"peers:peers", message="ping", identity="crc *", field="crc"' in draft.source()
    assert "traffic:" not in draft.missing_hints()


def test_a_checksum_that_was_only_sent_briefly_is_not_flipped():
    """The test of a write does not get the pattern of the gossip either."""
    links = {"b:a": "memberlist", "b:a..8300": "turns"}
    draft = draft_for(links, messages=[ping_at(0), ping_at(0.5)])
    assert 'field="crc"' not in draft.source()
    assert "no test of a CRC" in " ".join(draft.omissions())
    assert "checksum: PATTERN" in " ".join(draft.missing_hints())


def test_a_node_with_a_volume_gets_bit_rot():
    """The permission covers every volume, because all are restored together."""
    draft = draft_for({"a#1:a#2": "turns"}, volumes=["a", "edge"])
    assert 'BitRot("a#1")' in draft.source()
    assert "expect_repaired" in draft.source()
    assert list(draft.missing_hints())[-1].startswith("may_restore: [a, edge]")


def test_a_single_server_need_not_repair_bit_rot():
    """It has no other copy."""
    draft = draft_for({"edge:blobs": "http1"}, {"edge": 80}, volumes=["blobs"])
    assert 'BitRot("blobs")' in draft.source()
    assert "expect_repaired" not in draft.source()
    assert "checks:" in draft.missing_hints()
