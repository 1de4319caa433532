"""What a restore owes of the user's own data, from readings before and after a backup."""

import math

import pytest
from msgspec.structs import replace

from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.faults.restored_watch import RestoredWatch
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.comparison import Comparison
from straybit.stores.own_data.contents import Contents, Item
from straybit.stores.own_data.objects import (
    Inventory,
    StoreObject,
    find_common,
    find_lost,
    find_used_roles,
)
from straybit.stores.own_data.reading import Reading


def rows(keys, *, changed=(), version=None, **more):
    items = {key: Item(f"{key} {key in changed}", version) for key in keys}
    return Contents(**{"items": items, "size": len(items), **more})


def sample(size, *, limit=math.inf, first=0):
    counted = {"size": size if size < limit else None, "min_size": min(size, limit)}
    return rows(range(first, first + 50), is_sample=True, **counted)


def check_of(before, at_disaster, restored, **facts):
    before, at_disaster, restored = (
        Reading(parts={"a": {"": copy}}) for copy in (before, at_disaster, restored)
    )
    comparison = Comparison(Dataset("table", "orders"), before)
    comparison.keep_resting(at_disaster, **facts)
    change = comparison.add(restored, restarted="a")
    return OwnDataCheck(store="db", item="row", changes=(change,), is_restored=True)


def verdict_of(check):
    harms = judge_own_data(check, TrialHistory(budgets={}))
    return "".join("cannot tell" if harm.excuse else harm.predicate for harm in harms)


OLD, GROWN = range(100), range(130)


@pytest.mark.parametrize(
    ("readings", "verdict"),
    [
        pytest.param([rows(OLD), rows(GROWN), rows(range(110))], "", id="grown"),
        pytest.param([rows(OLD), rows(GROWN), rows(range(2, 110))], "has lost 2 of", id="filtered"),
        pytest.param([rows(OLD), rows(range(90, 190)), rows(range(90, 101))], "", id="queue"),
        pytest.param([sample(900), sample(950), sample(910)], "", id="large"),
        pytest.param([sample(900), sample(950), sample(600)], "has lost 300 of 900", id="cut off"),
        pytest.param(
            [sample(900), sample(900, first=40), sample(500, first=40)],
            "",
            id="large queue",
        ),
        pytest.param(
            [sample(900, limit=800), sample(950, limit=800), sample(600, limit=800)],
            "has lost at least 200 rows",
            id="beyond the limit",
        ),
        pytest.param(
            [rows(OLD), rows(OLD), rows(range(50), expires=True)], "cannot tell", id="expired"
        ),
    ],
)
def test_old_rows_are_owed_in_a_table_that_is_in_use(readings, verdict):
    """The readings are from before the backup, before the disaster, and after the restore."""
    result = verdict_of(check_of(*readings))
    assert result.startswith(verdict)
    assert bool(result) == bool(verdict)


@pytest.mark.parametrize(
    ("version", "may_be_changed", "verdict"),
    [
        (None, None, "cannot tell"),
        (None, True, "cannot tell"),
        (None, False, "has other values in 1 row after the restore"),
        (1, True, "has other values in 1 row after the restore"),
    ],
)
def test_a_row_may_have_been_changed_back(version, may_be_changed, verdict):
    """Its version rules that out, and so do the application's requests."""
    readings = [rows(OLD, changed=keys, version=version) for keys in ([], [1], [2])]
    assert verdict_of(check_of(*readings, may_be_changed=may_be_changed)) == verdict


class Readings:
    def __init__(self, *copies):
        self._checks = iter(check_of(rows(OLD), rows(OLD), copy) for copy in copies)

    def compare(self, *, away, only):
        return replace(next(self._checks), is_restored=False)


@pytest.mark.parametrize(
    ("first", "later", "writer", "verdict"),
    [
        (rows(OLD), rows([]), "", ""),
        (rows([]), rows(OLD), "", ""),
        (rows(range(99)), rows([]), "", "has lost 1 of 100 rows after the restore"),
        (rows(range(99)), rows(range(99)), "web", "cannot tell"),
    ],
    ids=["deleted afterwards", "loaded late", "lost", "beside a writer"],
)
def test_only_the_restore_is_judged(first, later, writer, verdict):
    """The later reading is from when the application runs again."""
    watch = RestoredWatch(Readings(first, later), writer)
    assert verdict_of(watch.compare(away=(), only=None)) == verdict


def test_an_application_that_wipes_most_tables_at_its_start_fails():
    """The backup lacks the file that keeps its installer from running."""

    class Tables(Readings):
        def compare(self, **options):
            check = super().compare(**options)
            changes = (replace(check.changes[0], dataset=Dataset("table", name)) for name in "ab")
            return replace(check, changes=tuple(changes))

    watch = RestoredWatch(Tables(rows(OLD), rows([])), "")
    assert "has lost 100 of 100 rows" in verdict_of(watch.compare(away=(), only=None))


SEQUENCE = StoreObject("sequence", "numbers")
ROLES = {StoreObject("role", name, role=name): 0 for name in ("web", "anon", "old", "cron")}


def test_a_sequence_must_not_be_behind_on_all_nodes():
    """It may be ahead, and a replica may lag."""
    before = find_common([Inventory({SEQUENCE: 7}), Inventory({SEQUENCE: 9})])
    ahead, behind = Inventory({SEQUENCE: 8}), Inventory({SEQUENCE: -math.inf})
    assert not list(find_lost(before.objects, [behind, ahead], ()))
    assert [one.is_behind for one in find_lost(before.objects, [behind], ())] == [True]


def test_a_sequence_may_give_out_the_numbers_of_deleted_rows_again():
    """Some dumps set it to the highest number in its table."""
    before = find_common([Inventory({SEQUENCE: 9}, in_use={SEQUENCE: 5})])
    assert not list(find_lost(before.objects, [Inventory({SEQUENCE: 5})], ()))
    assert list(find_lost(before.objects, [Inventory({SEQUENCE: 4})], ()))


def test_only_the_roles_in_use_are_needed():
    """One has a session, one is its group, and one is in a service's variables."""
    before = Inventory(ROLES, logins={"web"}, memberships={("web", "anon")})
    used = find_used_roles(before, lambda role: role == "cron")
    lost = {one.is_unused: one.names for one in find_lost(ROLES, [Inventory()], used)}
    assert lost == {False: ("anon", "cron", "web"), True: ("old",)}
