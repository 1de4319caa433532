"""The suite that `straybit init --file` drafts."""

import ast

from straybit.targets.compose.hints import Hints
from straybit.targets.compose.scaffold.draft import SeenApplication, SuiteDraft

IMAGES = {"edge": "nginx", "blobs": "minio", "a": "node", "b": "node", "c": "node"}


def draft_for(links, s3_ports=(), **hints):
    seen = SeenApplication(
        images=IMAGES, links=links, s3_ports=dict(s3_ports), hints=Hints(**hints)
    )
    draft = SuiteDraft(seen)
    ast.parse(draft.source())
    return draft


def test_a_whole_cluster_gets_all_three_tests():
    """The balancer is preferred to the server behind it, although both answer as S3."""
    links = {"edge:blobs": "http1", "a:b": "memberlist", "c:a": "memberlist", "a:blobs": "http1"}
    draft = draft_for(links, {"blobs": 9000, "edge": 80})
    for call in ('FaultyBalancer("edge")', 'BitFlip("a:b", message=', 'partition("c")'):
        assert call in draft.source()
    lines = list(draft.missing_hints())
    assert "  peers: [a, b, c]" in lines
    assert "  edge: {port: 80, access_key: KEY, secret_key: SECRET}" in lines
    assert len(lines) < 15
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
    assert [line.partition(":")[0] for line in draft.missing_hints()] == ["state", "  ring"]


def test_an_idle_application_gets_no_suite():
    """A suite without tests would pass."""
    assert draft_for({"test:edge": "http1"}).source() == ""
