"""A client that records what it writes and checks what it reads."""

import pytest

from straybit.chaos.workload.s3_clients import Reply
from straybit.search.ledger import Ledger
from straybit.search.ledger_client import LedgerClient


class Store:
    """Answers each request with the next reply."""

    def __init__(self, *replies):
        self.replies = iter(replies)

    def put(self, *_):
        return next(self.replies)

    get = put


@pytest.mark.parametrize(
    ("status", "absent", "there"),
    [
        (400, "right", "wrong"),
        (499, "right", "wrong"),
        (500, "right", "right"),
        (0, "right", "right"),
    ],
)
def test_only_a_refused_write_is_certainly_not_there(status, absent, there):
    """After a 5xx or without any reply, the object may have been stored."""
    for read, verdict in ((Reply(False, 404), absent), (Reply(True, 200, body=b"x"), there)):
        client = LedgerClient(Store(Reply(False, status), read), Ledger(0))
        client.put("k", b"x")
        assert client.get("k").verdict == verdict


def test_an_error_is_no_value():
    """An error does not show what is stored."""
    client = LedgerClient(Store(Reply(False, 503, "SlowDown")), Ledger(0))
    assert client.get("k").verdict == "error"
