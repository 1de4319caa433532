"""The workload in a bucket with a quota."""

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.checkers.ledger import check_ledger
from straybit.chaos.workload.object_client import object_store
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.s3_clients import Reply
from straybit.chaos.workload.session import StoreSession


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
    session = StoreSession(object_store("a", lambda *_: s3, bucket="b", quota=Quota("b")), LIVE)
    for number in range(12):
        if number == 10:
            change(s3)
        session.write("a")
    session.check_limits(100)
    session.audit()
    return session.so_far()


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
