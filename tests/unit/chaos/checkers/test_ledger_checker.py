"""The ledger, the availability and the lanes of written histories."""

import re

import pytest
from suite_samples import RED_SUITE, write_suite

from straybit.chaos.checkers.availability import time_to_available
from straybit.chaos.checkers.containment import describe_escapes
from straybit.chaos.checkers.data.catalog import describe_data, record_data
from straybit.chaos.checkers.data.lanes import MAX_SLOTS
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.history.operations import DataModel
from straybit.chaos.history.records import FaultPeriod
from straybit.chaos.workload.values import (
    count_values,
    find_changed_values,
    make_key,
    value_of,
    without_workload,
)
from straybit.journal.records import Trial
from straybit.old_files.histories import TrialHistory, upgraded
from straybit.old_files.store_records import DataRead, DataWrite, StoreHistory, WriteResult
from straybit.report.suite.amounts import DataAmounts

MISSING = {"missing": ("k0",)}
UNREAD = {"unread": ("k0",), "error": "refused"}
RESULTS = {"+": WriteResult.ACKNOWLEDGED, "-": WriteResult.FAILED, "?": WriteResult.UNKNOWN}


def history_of(results="+", *, replicas=(), left_down=(), **audit):
    """Return a fault from time 0, with a write through `a` for each sign, one in each second.

    It is written in the short form of version 0.6, which names what each node lacks.
    """
    writes = [
        DataWrite(f"k{at}", "a", at, at + 0.5, RESULTS[sign])
        for at, sign in enumerate(results)
        if sign in RESULTS
    ]
    reads = {node: DataRead(node, 99, 99, **fields) for node, fields in audit.items()}
    store = StoreHistory(
        writers=("a",), replicas=replicas, left_down=left_down, writes=writes, audit=reads
    )
    faults = [FaultPeriod(name="cut", began=0)]
    return upgraded(TrialHistory(budgets={}, data=[store], faults=faults))


@pytest.mark.parametrize(
    ("replicas", "a", "b", "lost", "unverified"),
    [
        (("a", "b"), {}, MISSING, 1, 0),
        (("a", "b"), {}, UNREAD, 0, 0),
        (("a", "b"), MISSING, UNREAD, 1, 0),
        (("a", "b"), UNREAD, UNREAD, 0, 1),
        ((), {}, MISSING, 0, 0),
        ((), MISSING, MISSING, 1, 0),
        ((), MISSING, UNREAD, 0, 1),
    ],
)
def test_each_replica_or_one_shard_must_show_a_write(replicas, a, b, lost, unverified):
    """A read that failed is evidence of nothing."""
    ledger = TrialFindings(history_of(replicas=replicas, a=a, b=b)).ledgers[0]
    assert (len(ledger.lost), len(ledger.unverified)) == (lost, unverified)


@pytest.mark.parametrize("sign", "-?")
def test_only_an_acknowledged_write_can_be_lost(sign):
    """The others were not promised."""
    assert not TrialFindings(history_of(sign, a=MISSING)).has_lost_writes


@pytest.mark.parametrize(("b", "has_escaped"), [({}, False), (MISSING, True)])
def test_a_loss_on_another_node_is_not_contained(b, has_escaped):
    """That also holds without a `state`, when all services count as one application."""
    history = history_of(replicas=("a", "b"), a=MISSING, b=b)
    history.application_replicas = ()
    history.faults[0].services = ("a",)
    escapes = describe_escapes(Trial(id="t1", outcome="SILENT"), TrialFindings(history))
    assert any(escapes) is has_escaped


def test_a_loss_and_a_change_each_name_their_own_node():
    """Neither node is blamed for the other's damage."""
    history = history_of(replicas=("a", "b"), a=MISSING, b={"changed": MISSING["missing"]})
    assert "is missing on a:" in describe_data(history)
    assert "is changed on b:" in describe_data(history)


def test_writes_that_nobody_read_are_not_called_intact():
    """Neither in the line for the terminal nor in the counts."""
    history = history_of("+++")
    assert describe_data(history) == "no data was checked: nothing was read back"
    assert str(DataAmounts.of([record_data(history, zero=0)])) == "no data was checked"


@pytest.mark.parametrize(
    ("results", "took_s"),
    [
        ("++++", 0.5),
        ("--+++", 2.5),
        ("++?+++", 3.5),
        ("+   +++", 4.5),
        ("++   ", None),
        ("+-", None),
    ],
)
def test_availability_counts_from_the_last_failure_or_silence(results, took_s):
    """A write that hangs is an outage, too."""
    assert time_to_available(history_of(results), until=len(results)) == took_s


def test_a_lane_stays_small_and_shows_a_single_loss():
    """The worst fate in a slot is drawn."""
    check = record_data(history_of("+-" * 5_000, a=MISSING), zero=0)
    (lane,) = check.lanes
    assert (check.intact, lane.acknowledged, lane.failed, lane.lost) == (4_999, 5_000, 5_000, 1)
    assert lane.runs[0].fate == "lost"
    assert len(lane.runs) <= MAX_SLOTS


def test_the_page_counts_and_draws_the_writes(tmp_path):
    """The timeline begins with the writes before the fault."""
    page = write_suite(tmp_path, RED_SUITE)
    assert "5 acknowledged writes intact, 5 lost" in page
    assert '<i class="run acknowledged" style="left:0.0%' in page
    assert '<i class="run lost"' in page
    assert '<i class="band"' in page


def test_ids_are_found_in_any_format_and_left_out_of_the_state():
    """A line with several ids may hold other data, so it stays."""
    values = {key: value_of(key) for key in (make_key(7, 1), make_key(7, 2))}
    first, second = (value.decode() for value in values.values())
    line = f'{{"price": 1, "ids": ["{first}","{second}"]}}'
    assert count_values(line) == dict.fromkeys(values, 1)
    assert without_workload(f"price 1\nids/{first}\n{line}") == f"price 1\n{line}"


@pytest.mark.parametrize("offset", range(15))
def test_a_changed_id_is_found_beside_the_right_one(offset):
    """Other writes of the same run, and those of other runs, are no changes."""
    key = make_key(0xF00D_CAFE, 7)
    others = [make_key(0xF00D_CAFE, 6), make_key(0x1234_5678, 7)]
    intact = b",".join(map(value_of, [key, *others])).decode()
    changed = bytearray(value_of(key))
    changed[offset] ^= 1
    assert find_changed_values(intact, [key]) == {}
    assert find_changed_values(f"{intact},{changed.decode()}", [key]) == {key: changed}


def test_writes_behind_a_node_that_was_left_down_are_named():
    """They are neither a problem nor intact."""
    history = history_of(a=UNREAD, left_down=("a",))
    assert TrialFindings(history).data_problems == ()
    assert describe_data(history).startswith("no data was checked: 1 of the acknowledged writes")
    assert record_data(history, zero=0).intact == 0


@pytest.mark.parametrize("b", [MISSING, UNREAD])
def test_a_node_that_was_left_down_excuses_no_other(b):
    """A running replica must still show the write."""
    history = history_of(replicas=("a", "b"), a=UNREAD, b=b, left_down=("a",))
    assert TrialFindings(history).data_problems


@pytest.mark.parametrize(("shard", "took_s"), [(("a", "b"), 0.5), (("b", "c"), None)])
def test_another_shard_does_not_stand_in_for_a_failover(shard, took_s):
    """The fault hits b, and only a takes writes."""
    history = history_of("++++")
    history.faults[0].services, history.faults[0].is_outage = ("b",), True
    layout = history.layouts_of(DataModel.ONCE)[0]
    layout.writers, layout.holders, layout.replicates_one_log = ("a", "b", "c"), {"b": shard}, True
    assert time_to_available(history, until=4) == took_s


def test_a_loss_from_before_the_trial_is_another_risk():
    """Whoever accepts the loss of the last second has not accepted that of everything."""
    for first_event, risk in ((0, "lost writes"), (10**6, "lost old data")):
        history = history_of(replicas=("a", "b"), a=MISSING, b={"changed": ("k0",)})
        history.layouts_of(DataModel.ONCE)[0].first_event = first_event
        assert list(TrialFindings(history).data[0].find_risks()) == [risk, "wrong data"]


@pytest.mark.parametrize(
    ("compared", "note"),
    [((), "add a `state` command"), (("web",), "apart from the `state` of web"), (("a",), "^$")],
)
def test_only_a_state_of_the_store_checks_the_users_data(compared, note):
    """That of another service does not."""
    history = history_of(a={})
    history.layouts_of(DataModel.ONCE)[0].readers, history.compared = ("a",), compared
    assert re.search(note, record_data(history, zero=0).own_data)
