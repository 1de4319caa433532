"""Fresh reads of keys that are written once need reads that could have been stale."""

import pytest

from straybit.chaos.checkers.data.catalog import require_promise
from straybit.chaos.checkers.data.protocol import Promise
from straybit.chaos.errors import InvalidTrial
from straybit.chaos.history.operations import StoreLayout

from ..histories import outage_history


@pytest.mark.parametrize(
    ("replicas", "reason"),
    [
        ((), "looks like a read of another shard"),
        (("a",), "no write was acknowledged and then read"),
    ],
)
def test_without_such_reads_there_is_no_verdict(replicas, reason):
    """No read was stale, which alone would be a pass."""
    store = StoreLayout(name="db", writers=("a",), readers=("a",), replicas=replicas)
    with pytest.raises(InvalidTrial, match=reason):
        require_promise(Promise.FRESH_READS, outage_history(workloads=[store]))
