"""The workload in a bucket with a quota."""

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.checkers.ledger import check_ledger
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.s3 import Boto3Connection
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.workload import WriteOnce
from straybit.chaos.workload.protocol import Audit
from straybit.chaos.workload.s3_clients import Reply


class SmallBucket:
    def __init__(self):
        self.objects = {}
        self.room = 10

    def put(self, bucket, key, body):
        if len(self.objects) >= self.room:
            return Reply(False, 403, "AccessDenied")
        self.objects[key] = body
        return Reply(True)

    def get(self, bucket, key):
        return Reply(True, body=self.objects[key]) if key in self.objects else Reply(False, 404)

    def delete(self, bucket, key):
        self.objects.pop(key, None)
        return Reply(True)


def overfill(change):
    """Fill a bucket, change it, write twice more, and return the log."""
    s3 = SmallBucket()
    nodes = {"a": (Kind.PUT, Kind.GET)}
    store = Store("S3", nodes, lambda *_: Boto3Connection(s3, "b"), stores_objects=True)
    workload = WriteOnce(store, LIVE)
    for number in range(12):
        if number == 10:
            change(s3)
        workload.write_now()
    workload.is_within_limits(12, 100)
    workload.read_owed(Audit(since=0), is_late=True)
    return workload.keys.so_far()


def test_a_full_bucket_is_thinned_out():
    """Deleted objects count neither as lost nor as intact."""
    store = overfill(lambda _: None)
    ledger = check_ledger(store)
    assert (ledger.acknowledged, ledger.lost, len(store.layout.deleted)) == (7, (), 5)
    assert store.layout.why_stopped == "the workload stopped at the store's quota"


@pytest.mark.parametrize("index", [0, 1])
def test_making_room_hides_no_loss(index):
    """That also holds for an object that was due to be deleted."""
    store = overfill(lambda s3: s3.objects.pop(list(s3.objects)[index]))
    assert len(check_ledger(store).lost) == 1


def test_a_store_that_denies_everything_has_no_quota():
    """Its failures stand, and objects are deleted only once."""
    store = overfill(lambda s3: vars(s3).update(room=0))
    assert (store.layout.why_stopped, len(store.promised), len(store.layout.deleted)) == ("", 5, 5)
