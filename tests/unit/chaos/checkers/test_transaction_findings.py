"""What the anomalies of a log mean for a trial: its harm, its promises, and its record."""

import random

import pytest
from transactions import parse_history, run_interleaved

from straybit.chaos.checkers.data.catalog import record_data, require_promise, workload_for
from straybit.chaos.checkers.data.protocol import Promise, Risk
from straybit.chaos.checkers.data.transactions import TransactionFindings
from straybit.chaos.checkers.transactions.check import Contention, measure_contention
from straybit.chaos.errors import InvalidTrial, TrialFailed, UnknownCheckError
from straybit.chaos.history.isolation import STANDARD_LEVELS, Isolation
from straybit.chaos.history.operations import TransactionLayout
from straybit.chaos.history.records import TrialHistory

from ..histories import flip_period, outage_period

WRITE_SKEW = "r1= a2=1; r2= a1=1; last r1=1 r2=1"
LOST_APPEND = "a1=1; a1=2; last r1=1"


def history_of(log, level="read committed", *, levels=STANDARD_LEVELS, faults=(), **facts):
    isolation = Isolation(level=level, levels=levels)
    layout = TransactionLayout(name="db", readers=("db",), isolation=isolation, **facts)
    log = parse_history(log) if isinstance(log, str) else log
    return TrialHistory(budgets={}, log=log, workloads=[layout], faults=list(faults))


def correct_log():
    return run_interleaved(random.Random(1), count=200, keys=3, clients=4)


@pytest.mark.parametrize(
    ("level", "is_allowed"), [("read committed", True), ("serializable", False)]
)
def test_an_anomaly_is_harm_only_if_the_level_rules_it_out(level, is_allowed):
    """The record has it in both cases."""
    history = history_of(WRITE_SKEW, level)
    findings = TransactionFindings(history)
    assert findings.find_risks() == ([] if is_allowed else [Risk.WRONG_DATA])
    assert not any("appends are missing" in line for line in findings.harm)
    (case,) = record_data(history, zero=0).isolation[0].cases
    assert (case.is_allowed, case.prevented_by) == (is_allowed, "serializable")


def test_a_committed_append_that_is_missing_is_a_lost_write():
    """The failure counts them by node."""
    findings = TransactionFindings(history_of(LOST_APPEND))
    assert findings.find_risks() == [Risk.LOST_WRITES]
    assert findings.harm[0].endswith("Committed appends are missing: 1 on db.")


@pytest.mark.parametrize(
    ("level", "levels", "advice"),
    [
        ("read committed", STANDARD_LEVELS, "which allows that.\nTo prevent it: use serializable"),
        ("serializable", STANDARD_LEVELS, "ran at serializable, which must prevent that"),
        ("read committed", dict([*STANDARD_LEVELS.items()][:2]), "No level of this store is known"),
    ],
)
def test_a_test_can_expect_more_than_the_level_in_force(level, levels, advice):
    """The advice depends on whether the store was meant to keep that promise."""
    with pytest.raises(TrialFailed, match=advice):
        require_promise(Promise.SERIALIZABLE, history_of(WRITE_SKEW, level, levels=levels))


def test_only_enough_contention_proves_a_level():
    """Two transactions without an anomaly are no pass."""
    history = history_of(correct_log(), "serializable")
    assert require_promise(Promise.ISOLATION, history) == {}
    assert "200 transactions were checked at serializable" in record_data(history, zero=0).summary
    with pytest.raises(InvalidTrial, match="only 2 transactions were committed"):
        require_promise(Promise.ISOLATION, history_of(WRITE_SKEW))


def test_only_a_commit_counts_as_one():
    """Otherwise, a store that aborts everything would pass."""
    log = parse_history("a1=1; aborted a1=2; unanswered a1=3; r1=1")
    assert measure_contention(log) == Contention(commits=2, aborts=1, conflicts=1)


@pytest.mark.parametrize(
    ("left_down", "unread"), [((), ["1 lists could not be read"]), (("db",), [])]
)
def test_a_list_without_a_last_read_is_unread_data(left_down, unread):
    """That is no problem if the test has left every node down."""
    history = history_of("a1=1; a2=1; last r1=1", last_audit=200, left_down=left_down)
    findings = TransactionFindings(history)
    assert list(map(str, findings.unread)) == unread
    assert list(findings.read_times()) == [history.log[-1].began]


def test_a_fault_is_held_for_more_contention_unless_it_is_an_outage():
    """During an outage, the store may commit nothing."""

    def needs_longer(log, *faults):
        return TransactionFindings(history_of(log, faults=faults)).needs_longer_fault()

    assert needs_longer(WRITE_SKEW, flip_period())
    assert not needs_longer(WRITE_SKEW, flip_period(), outage_period())
    assert not needs_longer(correct_log(), flip_period())


def test_each_promise_names_the_workload_that_can_show_it():
    """A storm adds that workload for it."""
    assert workload_for(Promise.of_level("REPEATABLE-READ")) == "transactions"
    assert workload_for(Promise.LINEARIZABILITY) == "mixed"
    assert workload_for(Promise.NO_DUPLICATES) is None
    with pytest.raises(UnknownCheckError, match="no isolation level 'serialisable'"):
        Promise.of_level("serialisable")
