"""The audit and the promises of the mixed workload, on written histories of one key."""

import pytest

from straybit.chaos.checkers.data.mixed import HotKeyFindings
from straybit.chaos.checkers.keys.promises import check_fresh_reads, check_linearizability
from straybit.chaos.history.operations import (
    DataModel,
    Delete,
    Get,
    List,
    Operation,
    Origin,
    Put,
    Status,
    StoreLayout,
    TrialStage,
)
from straybit.chaos.history.records import TrialHistory

UNANSWERED = {"status": Status.UNKNOWN, "error": "timed out"}


def put(value, **facts):
    return {"request": Put("k", value), **facts}


def get(result, node="a", **facts):
    return {"request": Get("k"), "result": result, "node": node, **facts}


def audit(*results, node="a", **facts):
    return [get(result, node, stage=TrialStage.RECOVERY, **facts) for result in results]


def history_of(steps, *others, readers=("a",), **layout):
    """Each step ends before the next begins. The audit begins late, so nothing may lag."""
    defaults = {"node": "a", "origin": Origin.MIXED, "store": "db"}
    log = [
        Operation(**defaults | step, began=at, ended=at + 0.5, invoked=2 * at, completed=2 * at + 1)
        for at, step in enumerate(steps, 1)
    ]
    audited_at = next((one.invoked - 1 for one in log if one.stage is TrialStage.RECOVERY), None)
    facts = {"last_audit": audited_at, "overdue_from": audited_at, "readers": readers, **layout}
    hot = StoreLayout(name="db", model=DataModel.MIXED, **facts)
    return TrialHistory(budgets={}, log=log, workloads=[*others, hot])


@pytest.mark.parametrize(
    ("results", "is_harm"),
    [(["v1", "v2", "v1"], True), (["v1", "v1", "v2"], False), (["v2", "v1", "v2", "v2"], True)],
)
def test_a_value_that_goes_and_comes_again_is_harm(results, is_harm):
    """A write that timed out may take effect at any time, but only once."""
    harm = HotKeyFindings(history_of([put("v1"), put("v2", **UNANSWERED), *audit(*results)])).harm
    assert ["never settled" in line for line in harm] == [True] * is_harm


@pytest.mark.parametrize(
    ("results", "is_harm"), [([None, "v2", None], False), ([None, "v2", None, "v2"], True)]
)
def test_a_delete_that_timed_out_may_remove_a_key_again(results, is_harm):
    """It does not explain that the value returns."""
    delete = {"request": Delete("k")}
    writes = [delete, put("v2", **UNANSWERED), delete | UNANSWERED]
    assert bool(HotKeyFindings(history_of([*writes, *audit(*results)])).harm) == is_harm


def test_what_the_audit_has_not_checked_is_named():
    """One node is enough for a verdict, and the other is a gap."""
    steps = [put("v1"), *audit(*["v1"] * 5), *audit(None, node="b", **UNANSWERED)]
    findings = HotKeyFindings(history_of(steps, readers=("a", "b"), why_stopped="it was full"))
    assert findings.describe() == (
        [],
        [
            "1 hot keys are intact after 1 operations, of which 0 failed",
            "some hot keys were not read through b: timed out",
            "it was full",
        ],
    )
    assert findings.find_gaps() == {"further overwrites": "it was full"}


def test_a_promise_has_no_verdict_while_one_node_was_never_asked():
    """That node may be the one that serves old values."""
    steps = [put("v1"), *[get("v1")] * 5]
    assert check_fresh_reads(history_of(steps)).verdict == "held"
    promise = check_fresh_reads(history_of(steps, readers=("a", "b")))
    assert "no read through b could tell" in promise.reason


def test_a_read_without_an_answer_says_nothing_about_a_key():
    """Its missing result does not mean that the key was absent."""
    steps = [put("v1"), get(None, **UNANSWERED), *[get("v1")] * 5]
    assert check_linearizability(history_of(steps)).verdict == "held"


@pytest.mark.parametrize(
    ("reads_own_copies", "verdict", "reason"),
    [(False, "broken", "missed the acknowledged key new"), (True, "held", "do not count")],
)
def test_a_stale_read_of_a_new_key_counts_if_the_same_clients_made_it(
    reads_own_copies, verdict, reason
):
    """A read of a node's own replica is not what an application would get."""
    usual = {"origin": Origin.WORKLOAD}
    stale = [
        {"request": Put("new", "value"), **usual},
        {"request": List(), "listed": {"new": None}, "reading": 1, **usual},
    ]
    nodes = dict.fromkeys(["writers", "readers", "replicas"], ("a",))
    once = StoreLayout(name="db", reads_own_copies=reads_own_copies, **nodes)
    promise = check_fresh_reads(history_of([put("v1"), *[get("v1")] * 5, *stale], once))
    assert promise.verdict == verdict
    assert reason in promise.reason
