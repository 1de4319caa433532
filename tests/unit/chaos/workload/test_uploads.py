"""Uploads without a fault, and reading back through other endpoints."""

from unittest.mock import Mock

import pytest

from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.generators import KeySpace, Transfer, UploadKind
from straybit.chaos.workload.s3_clients import Reply
from straybit.chaos.workload.traffic import GeneratedTraffic


def answering(reply):
    return Mock(put=lambda *_: reply, get=lambda *_: reply)


@pytest.mark.parametrize(
    ("status", "code", "is_left_out"),
    [
        (501, "NotImplemented", True),
        (413, "413", True),
        (400, "EntityTooLarge", True),
        (403, "AccessDenied", True),
        (429, "SlowDown", False),
        (400, "BadDigest", False),
        (501, "BadDigest", False),
        (500, "InternalError", False),
    ],
)
def test_a_refused_kind_is_left_out_or_a_failure(status, code, is_left_out):
    """A checksum error about an unchanged upload is never excused."""
    uploads = GeneratedTraffic(lambda: 0.0)
    clients = {"test:a": answering(Reply(False, status, code))}
    space = uploads.add(KeySpace(clients, "box", prefix="t"))
    failure = uploads.rehearse([Transfer(space, "key", UploadKind.LARGE)])
    if is_left_out:
        assert not failure
        assert uploads.describe_left_out() == [f"no large upload was tested: test:a answers {code}"]
    else:
        assert failure == f"an unchanged large upload on test:a failed: {status} {code}"


@pytest.mark.parametrize("damage", [b"", b"x"])
def test_an_unverifiable_object_is_left_out_only_if_it_is_intact(damage):
    """A client that verifies nothing shows what the store has."""
    s3 = answering(Reply(False, noticed_by="client:checksum"))
    s3.put_multipart.return_value = Reply(True)
    uploads = GeneratedTraffic(lambda: 0.0)
    space = uploads.add(KeySpace({"test:a": s3}, "box", prefix="t"))
    rehearsal = [Transfer(space, "key", UploadKind.MULTIPART)]
    uploads.rehearse(rehearsal)
    *_, body = s3.put_multipart.call_args.args

    uploads.leave_out_unverifiable(rehearsal, answering(Reply(True, body=body + damage)))
    uploads.read_back(TrialStage.RECOVERY)

    reads = all_answers(TrialHistory(budgets={}, log=uploads.log.operations()))
    assert any(read.answer.noticed_by for read in reads) is bool(damage)
    assert bool(uploads.describe_left_out()) is not bool(damage)


def test_only_changed_bytes_count_at_another_endpoint():
    """It may lead to a store that lacks the object, or refuses the request."""
    others = {
        "test:b": answering(Reply(False, 404, "NoSuchBucket")),
        "test:c": answering(Reply(False, 403, "AccessDenied")),
        "test:d": answering(Reply(True, body=b"changed")),
    }
    uploads = GeneratedTraffic(lambda: 0.0)
    clients = {"test:a": answering(Reply(True))}
    space = uploads.add(KeySpace(clients, "box", prefix="t", others=others))
    uploads.send(Transfer(space, "key", UploadKind.SMALL))
    uploads.read_back(TrialStage.RECOVERY)
    _, *reads = all_answers(TrialHistory(budgets={}, log=uploads.log.operations()))
    assert [read.answer.link for read in reads] == ["test:a", "test:d"]
