"""A round of a storm counts the operations of every workload."""

from straybit.chaos.history.operations import (
    DataModel,
    Operation,
    Origin,
    Put,
    Status,
    StoreLayout,
    Transact,
)
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.storm.verdicts import _count_operations


def test_each_workload_counts_within_its_own_span():
    """Two workloads on one store have the same name, and may begin at different events."""
    workloads = [
        StoreLayout(name="db"),
        StoreLayout(name="db", model=DataModel.TRANSACTIONS, first_event=2),
    ]
    requests = [
        (Origin.WORKLOAD, Put("key"), Status.OK),
        (Origin.TRANSACTIONS, Transact(()), Status.OK),
        (Origin.TRANSACTIONS, Transact(()), Status.OK),
        (Origin.TRANSACTIONS, Transact(()), Status.REFUSED),
        (Origin.PROBE, Put("key"), Status.OK),
    ]
    times = {"node": "db", "store": "db", "began": 0, "ended": 1}
    log = [
        Operation(origin=origin, request=request, status=status, completed=event, **times)
        for event, (origin, request, status) in enumerate(requests, 1)
    ]
    history = TrialHistory(budgets={}, workloads=workloads, log=log)
    assert _count_operations(history) == {Status.OK: 2, Status.REFUSED: 1}
