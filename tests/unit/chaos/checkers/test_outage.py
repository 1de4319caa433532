"""The longest time without a successful write, in histories that are written out."""

from straybit.chaos.checkers.outage import longest_outage_s
from straybit.chaos.history.operations import Operation, Put, Status, StoreLayout
from straybit.chaos.history.records import FaultPeriod, TrialHistory


def history_of(results, *, extra=(), **layout):
    """Each node writes once a second. In its text, a dot is a success, and x a failure."""
    writes = [
        (node, second, second, result)
        for node, text in results.items()
        for second, result in enumerate(text)
    ]
    log = [
        Operation(
            node=node,
            request=Put(f"key-{number}"),
            began=began,
            ended=ended,
            status=Status.OK if result == "." else Status.UNKNOWN,
            completed=number,
        )
        for number, (node, began, ended, result) in enumerate([*writes, *extra], 1)
    ]
    kill = FaultPeriod(name="kill", began=1, ended=4, services=("a",), is_outage=True)
    stores = [StoreLayout(**layout)]
    return TrialHistory(budgets={}, log=log, workloads=stores, faults=[kill], reverted=4)


def test_any_node_ends_an_outage():
    """That is what a failover looks like."""
    assert longest_outage_s(history_of({"a": "..xxxxx", "b": "xxxx..."})) == 3


def test_another_shard_does_not_hide_an_outage():
    """Without shards, the same writes show none."""
    results = {"a": "..xxx..", "b": "......."}
    shards = {"holders": {"a": ("a",), "b": ("b",)}, "replicates_one_log": True}
    assert longest_outage_s(history_of(results, **shards)) == 4
    assert longest_outage_s(history_of(results)) == 1


def test_a_write_that_hangs_beyond_the_end_is_no_outage():
    """The other node was not asked any more."""
    history = history_of({"a": ".xxxx", "b": "......"}, extra=[("a", 4.5, 14, ".")])
    assert longest_outage_s(history) == 1


def test_a_workload_that_ends_during_the_fault_cannot_tell():
    """Its last writes have succeeded."""
    assert longest_outage_s(history_of({"a": ".."})) is None


def with_power_failure(results, *, ended=5.0, due=4.5):
    """straybit works on the disks of a from 1.5 to 4.5."""
    history = history_of(results, writers=tuple(results))
    times = {"began": 1.5, "applied": 4.5, "due": due, "ended": ended}
    facts = {"services": ("a",), "is_outage": True, "is_slow_to_apply": True}
    history.faults = [FaultPeriod(name="power", **times, **facts)]
    return history


def test_the_time_to_apply_a_power_failure_is_no_outage():
    """Nor is the wait for its symptom. Half a second before it, and one after it, are left."""
    assert longest_outage_s(with_power_failure({"a": "..xxxx.."})) == 1.5


def test_the_time_that_a_plan_keeps_a_node_down_is_an_outage():
    """The step lasts for three seconds more."""
    history = with_power_failure({"a": "..xxxxxx.."}, due=7.5, ended=7.5)
    assert longest_outage_s(history) == 4


def test_a_failover_keeps_its_whole_time():
    """The other node has had those seconds to take over, whether or not the first is back."""
    assert longest_outage_s(with_power_failure({"a": "..xxxxxx", "b": "xxxx...."})) == 3
    assert longest_outage_s(with_power_failure({"a": "..xxxxxx", "b": "xxxxxx.."})) == 5
