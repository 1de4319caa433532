"""The signs that a store has met its full disk."""

import pytest

from straybit.chaos.faults.no_space import find_signs
from straybit.chaos.history.operations import HttpReply, Operation, Put, Status, StoreLayout


def failed_upload(at, status):
    return Operation(
        node="lb",
        request=Put("early" if at < 10 else "retried", "value"),
        began=at,
        ended=at + 2,
        invoked=at,
        completed=at + 2,
        status=Status.UNKNOWN,
        error=str(status),
        http=HttpReply(status=status),
    )


@pytest.mark.parametrize(
    ("before", "during", "signs"), [(503, 507, ["lb answered 507"]), (503, 503, []), (507, 507, [])]
)
def test_only_a_new_507_counts_after_earlier_failures(before, during, signs):
    """MinIO refuses many uploads for some seconds after it has moved to its private disks."""
    uploads = [failed_upload(1, before), failed_upload(11, during), failed_upload(14, 503)]
    assert list(find_signs(StoreLayout(writers=("lb",)), uploads, 10)) == signs
