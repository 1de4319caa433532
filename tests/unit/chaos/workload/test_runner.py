"""Which of the workload's reads may overlap."""

import threading
from unittest.mock import Mock

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.checkers.ledger import check_ledger, describe_problems
from straybit.chaos.workload.object_client import body_of, object_store
from straybit.chaos.workload.runner import Workload
from straybit.chaos.workload.s3_clients import Reply


def audit(on_read, *, server_count):
    """Return the last reads through two endpoints of each of two stores."""

    def get(bucket, key):
        on_read()
        return Reply(True, body=body_of(key))

    s3 = Mock(put=lambda *_: Reply(True), get=get)
    stores = [
        object_store("ab", lambda *_: s3, bucket=bucket, server_count=server_count)
        for bucket in ("eu", "us")
    ]
    workload = Workload(stores, LIVE)
    workload.write_everywhere()
    workload.audit(skip=())
    return [read for session in workload.sessions for read in session.so_far().audit.values()]


def test_all_endpoints_are_read_at_once():
    """An audit takes only as long as its slowest endpoint."""
    reads = audit(threading.Barrier(4, timeout=10).wait, server_count=1)
    assert [read.is_complete for read in reads] == [True] * 4


def test_servers_that_take_turns_get_one_read_at_a_time():
    """Otherwise the reads of one object could miss a server."""
    threads = set()
    audit(lambda: threads.add(threading.current_thread()), server_count=3)
    assert threads == {threading.current_thread()}


@pytest.mark.parametrize("is_stored", [False, True])
def test_a_failed_write_may_be_missing_but_not_changed(is_stored):
    """Only the tenth read meets the replica that has kept it."""
    replies = [Reply(False, 404)] * 20
    if is_stored:
        replies[9] = Reply(True, body=b"other")
    s3 = Mock(put=Mock(side_effect=[Reply(True), Reply(False, 500)]))
    workload = Workload([object_store("a", lambda *_: s3, bucket="eu")], LIVE)
    workload.write_everywhere()
    (key,) = workload.sessions[0].acknowledged
    s3.get.side_effect = [Reply(True, body=body_of(key)), *replies]
    workload.write_for_flip()
    workload.audit(skip=())
    workload.confirm()
    problems = describe_problems(check_ledger(workload.sessions[0].so_far()), fault_at=0)
    expected = ["a failed write is stored with another value on a"] if is_stored else []
    assert [line.partition(":")[0] for line in problems] == expected
