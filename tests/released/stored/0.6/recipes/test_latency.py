from latency import slow_writes
from straybit.trial.history import TrialHistory
from straybit.workload.operations import DataWrite, StoreHistory


def test_only_the_slow_write_is_found():
    quick = DataWrite("k1", "a", began=0.0, ended=0.1)
    slow = DataWrite("k2", "a", began=1.0, ended=4.0)
    history = TrialHistory(budgets={}, data=[StoreHistory(writes=[quick, slow])])
    assert slow_writes(history, limit_s=1.0) == [slow]
