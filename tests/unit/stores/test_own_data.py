"""Each rule about the user's own data finds its planted defect, and spares its harmless twin."""

import pytest

from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import Dataset
from straybit.stores.kafka.settings import KafkaSettings
from straybit.stores.own_data.comparison import Comparison
from straybit.stores.own_data.contents import EXPIRING, Contents, Item
from straybit.stores.own_data.reading import Reading
from straybit.stores.own_data.weakest import as_drafted, copy_weakest, without_auto

TABLE = Dataset("table", "orders")
ONE, TWO = Item("one", 1), Item("two", 1)
GONE, BROKEN, SILENT = "gone", "broken", "silent"
ALONE = {"other_writer": ""}


def rows(*items, **more):
    present = {key: item for key, item in enumerate(items) if item}
    return Contents(**{"items": present, "size": len(present), **more})


WHOLE = rows(ONE, TWO)


def reading_of(copies, at=0.0):
    reading = Reading(at)
    for node, copy in zip("ab", copies, strict=False):
        if copy is GONE:
            reading.lacking.add(node)
        elif copy is BROKEN:
            reading.errors[node] = "invalid page"
        elif copy is SILENT:
            reading.unreached[node] = "no reply"
        else:
            reading.parts[node] = {"": copy}
    return reading


def judge(before, *later, dataset=TABLE, **facts):
    """By default, the nodes have restarted, and an application runs."""
    facts = {"other_writer": "web", "has_restarted": True, **facts}
    comparison = Comparison(dataset, reading_of(before))
    for number, copies in enumerate(later):
        restarted = "ab" if facts["has_restarted"] else ""
        change = comparison.add(reading_of(copies, 5.0 * number), restarted=restarted)
    check = OwnDataCheck(store="db", item="row", changes=(change,), **facts)
    harms = judge_own_data(check, TrialHistory(budgets={}))
    return "".join("cannot tell" if harm.excuse else harm.risk for harm in harms)


@pytest.mark.parametrize(
    ("after", "facts", "verdict"),
    [
        (WHOLE, ALONE, ""),
        (rows(ONE, Item("twO", 1)), {}, "wrong data"),
        (rows(ONE, Item("three", 2)), ALONE, ""),
        (rows(ONE), ALONE, "lost old data"),
        (rows(ONE), {}, "lost old data"),
        (rows(ONE), {"test_writer": "a command of the test"}, "cannot tell"),
        (rows(ONE), {"away": ("c",)}, "cannot tell"),
        (rows(ONE), {"has_restarted": False}, ""),
        (rows(ONE, other_writer="a TTL"), ALONE, ""),
        (rows(ONE, None, TWO), {}, ""),
        (rows(ONE, EXPIRING), ALONE, ""),
        (GONE, ALONE, "lost old data"),
        (GONE, {}, "lost old data"),
        (GONE, {**ALONE, "has_restarted": False}, "lost old data"),
        (BROKEN, {}, "no recovery"),
        (BROKEN, {"away": ("c",)}, "cannot tell"),
        (SILENT, ALONE, ""),
    ],
)
def test_a_change_of_all_copies(after, facts, verdict):
    """It is harm unless something explains it. This store counts no edits."""
    assert judge([WHOLE, WHOLE], [after, after], **facts) == verdict


@pytest.mark.parametrize(
    ("copy", "risk"),
    [
        (rows(ONE), "lost old data"),
        (GONE, "lost old data"),
        (rows(ONE, TWO, size=1), "lost old data"),
        (rows(ONE, Item("twO", 1)), "wrong data"),
    ],
)
def test_a_change_of_one_copy(copy, risk):
    """It is harm if it is new, and lasts."""
    same, different = [WHOLE, WHOLE], [WHOLE, copy]
    assert judge(same, different, different) == risk
    assert judge(same, different) == "cannot tell"
    assert judge(same, different, different, has_recovered=False) == "cannot tell"
    assert judge(same, different, same) == ""
    assert judge(different, different, different) == ""


def test_a_busy_row_is_never_the_same_on_two_copies():
    """That is no divergence."""
    later = [[rows(Item(n, n)), rows(Item(n - 1, n - 1))] for n in (5, 7, 9)]
    assert judge([rows(ONE)] * 2, *later) == ""


def test_volatile_data_is_lost_even_if_the_application_refills_it():
    """A clean stop keeps an unlogged table, so that its lifetime goes on."""
    before = [rows(ONE, is_volatile=True, lifetime=1)]
    assert judge(before, [rows(Item("one", 2), lifetime=2)]) == "lost old data"
    assert judge(before, [rows(lifetime=1, other_writer="a consumer")]) == ""
    assert (
        judge(before, [GONE], dataset=Dataset("queue", "jobs", "is transient")) == "lost old data"
    )


def test_a_log_never_moves_back():
    """A retention only moves its beginning."""
    assert judge([Contents(end=9)], [Contents(end=2)]) == "lost old data"
    assert judge([Contents(end=9)] * 2, [Contents(end=9), Contents(end=2)]) == ""


def topic(copies, in_sync):
    return Dataset("topic", "orders", copies=copies, settings={"min.insync.replicas": str(in_sync)})


@pytest.mark.parametrize(
    ("topics", "stops_all", "expected"),
    [
        ([], True, (3, 2)),
        ([topic(3, 2), topic(1, 2)], True, (1, 1)),
        ([topic(1, 1)], False, (3, 2)),
        ([topic(1, 1), topic(3, 1)], False, (3, 1)),
    ],
)
def test_our_topic_is_as_weak_as_the_users_unless_it_must_fail_over(topics, stops_all, expected):
    """A description without `auto` keeps its values."""
    old = KafkaSettings(kind="kafka").for_nodes(3)
    assert copy_weakest(old, topics, node_count=3, stops_all=stops_all) == {}

    copied = copy_weakest(as_drafted(old), topics, node_count=3, stops_all=stops_all)
    settings = without_auto(as_drafted(old), copied, 3)
    assert (settings.replication_factor, settings.min_insync_replicas) == expected


@pytest.mark.parametrize(
    ("empty", "restored", "expected"),
    [
        (WHOLE, WHOLE, (True, False)),
        (WHOLE, rows(Item("one", 2), Item("two", 2)), (True, True)),
        (rows(Item("one"), Item("two")), rows(Item("one"), Item("two")), (True, None)),
        (rows(ONE), WHOLE, (False, None)),
        (GONE, WHOLE, (False, None)),
    ],
    ids=["untouched", "written again", "without versions", "partly seeded", "not seeded"],
)
def test_a_restore_is_told_from_a_first_start(empty, restored, expected):
    """Only versions can tell them apart if the new server has all of the data."""
    comparison = Comparison(TABLE, reading_of([WHOLE]))
    comparison.keep_resting(reading_of([WHOLE]))
    comparison.add_empty(reading_of([empty]))

    change = comparison.add(reading_of([restored]), restarted="a")

    assert not change.has_loss
    assert (change.was_seeded, change.was_restored) == expected
