"""Which of the workload's reads may overlap."""

import threading
from unittest.mock import Mock

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.checkers.ledger import check_ledger, describe_problems
from straybit.chaos.workload.connections.backlog import Backlog
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.s3 import Boto3Connection
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.traffic import SteadyKeys
from straybit.chaos.workload.once.workload import WriteOnce
from straybit.chaos.workload.protocol import Audit, Conditions
from straybit.chaos.workload.s3_clients import Reply
from straybit.chaos.workload.values import body_of
from straybit.chaos.workload.workload_set import on_each_store


def workload_on(s3, nodes, **facts):
    kinds = dict.fromkeys(nodes, (Kind.PUT, Kind.GET))
    store = Store("S3", kinds, lambda *_: Boto3Connection(s3, "b"), stores_objects=True, **facts)
    return WriteOnce(store, LIVE)


def read_back(workload):
    workload.read_owed(Audit(since=0), is_late=True)
    return workload.keys.so_far()


def audit(on_read, *, server_count):
    """Return the last reads through two endpoints of each of two stores."""

    def get(bucket, key):
        on_read()
        return Reply(True, body=body_of(key))

    s3 = Mock(put=lambda *_: Reply(True), get=get)
    workloads = [workload_on(s3, "ab", server_count=server_count) for _ in ("eu", "us")]
    on_each_store(WriteOnce.write_now, workloads)
    return [read for log in on_each_store(read_back, workloads) for read in log.audit.values()]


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
    workload = workload_on(s3, "a")
    workload.write_now()
    (key,) = workload.keys.acknowledged
    s3.get.side_effect = [Reply(True, body=body_of(key)), *replies]
    workload.write_for_flip()
    problems = describe_problems(check_ledger(read_back(workload)), fault_at=0)
    expected = ["a failed write is stored with another value on a"] if is_stored else []
    assert [line.partition(":")[0] for line in problems] == expected


@pytest.mark.parametrize(("backlog", "read_at"), [(Backlog(), [0, 4]), (None, [0, 2, 4])])
def test_a_slow_application_gets_a_rest_after_each_read(backlog, read_at):
    """Each read takes a second. A store is read again as soon as it is free."""
    clock, began = Mock(), []
    clock.now.return_value = 0

    def get(bucket, key):
        began.append(clock.now())
        clock.now.return_value += 1
        return Reply(True, body=body_of(key))

    keys = workload_on(Mock(put=lambda *_: Reply(True), get=get), "a", backlog=backlog).keys
    keys.write("a")
    keys.clock = clock
    lane = Mock(start=lambda operate, _: operate())
    traffic = SteadyKeys(keys, Mock(lane=lambda _: lane), Conditions(), lambda: False, "a")
    for now in (0, 2, 4):
        clock.now.return_value = now
        traffic.tick(0)
    assert began == read_at
