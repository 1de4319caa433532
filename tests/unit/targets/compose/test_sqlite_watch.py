"""What a start may do to the rows of an SQLite file, and what counts as their loss."""

import sqlite3
from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest

from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.history.own_data import Place
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.targets.compose.own_data import databases

FILE = "/data/app.db"
TABLES = """
CREATE TABLE notes (id INTEGER PRIMARY KEY, text);
CREATE TABLE sessions (name TEXT PRIMARY KEY, expire_date);
CREATE TABLE visits (page);
CREATE VIEW numbers AS WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 9000)
    SELECT n FROM r;
"""
NOTES = "INSERT INTO notes (text) VALUES ('a'), ('b'), ('c');"
MANY_NOTES = "INSERT INTO notes (text) SELECT n FROM numbers;"
SEARCH = "CREATE VIRTUAL TABLE search USING fts5 (text);"
SEARCH += "INSERT INTO search VALUES ('a');" * 3


def sessions(time):
    return f"INSERT INTO sessions VALUES ('a', {time}), ('b', {time});"


@pytest.fixture
def judge(monkeypatch):
    """Return a function that runs a trial in which `start` changes the `rows` of a database."""

    def judge(rows, start, *, fault="Reboot", first_start="", discarded=()):
        copy, original = (stack.enter_context(closing(sqlite3.connect(":memory:"))) for _ in "ab")
        original.executescript(TABLES + rows)
        copy.executescript(TABLES + rows + first_start)
        settings = SimpleNamespace(is_exempt=lambda _: False)
        services = SimpleNamespace(
            description=SimpleNamespace(own_data={"web": settings}),
            application=SimpleNamespace(engine=None),
            clock=SimpleNamespace(unix_now=float),
            copy=SimpleNamespace(originals={"web": original}),
            inspect=lambda _: copy,
        )
        census = SimpleNamespace(
            point_of=str, place_of=lambda _: Place.LAYER, all_files=[FILE, f"{FILE}-wal"]
        )
        monkeypatch.setattr(databases, "find_discarded", lambda *_: discarded)
        watch = databases.DatabaseWatch(databases.SqliteFile(services, "web", FILE), census)
        copy.executescript(start)
        period = FaultPeriod(name=fault, description=fault, kind=fault, began=0.0)
        check = watch.compare(away=(), only=None)
        harms = judge_own_data(check, TrialHistory(budgets={}, faults=[period]))
        return "".join(harm.excuse or harm.predicate for harm in harms)

    monkeypatch.setattr(databases, "REST_S", 0)
    monkeypatch.setattr(databases, "read_sqlite", lambda _, db, __: bytearray(db.serialize()))
    monkeypatch.setattr(databases, "find_started", lambda *_: ("web",))
    with ExitStack() as stack:
        yield judge


@pytest.mark.parametrize("first_start", ["", "DELETE FROM sessions;"])
@pytest.mark.parametrize(
    ("time", "has_expired"),
    [
        ("strftime('%s', 'now') - 9", True),
        ("strftime('%s', 'now') * 1000 - 9", True),
        ("datetime('now', '-1 day')", True),
        ("datetime('now', '+10 minutes')", False),
        ("0", False),
        ("NULL", False),
    ],
)
def test_a_start_may_empty_a_table_only_of_expired_rows(judge, time, has_expired, first_start):
    """That also holds if only the original still has them, and for a start that runs VACUUM."""
    harm = judge(NOTES + sessions(time), "DELETE FROM sessions; VACUUM", first_start=first_start)
    assert harm.startswith("has lost the 2 rows it had") != has_expired
    assert bool(harm) != has_expired


@pytest.mark.parametrize(
    ("rows", "start"),
    [
        (NOTES, "DELETE FROM notes WHERE id = 1; VACUUM"),
        (NOTES, "UPDATE notes SET text = 'x'"),
        (NOTES, "INSERT INTO notes VALUES (4, 'd'); DELETE FROM notes WHERE id = 3"),
        (MANY_NOTES, "DELETE FROM notes WHERE id < 6000; VACUUM"),
        ("INSERT INTO visits VALUES (1), (2);", "UPDATE visits SET page = 3 WHERE page = 2"),
        (NOTES, "DELETE FROM notes WHERE id = 1; UPDATE notes SET text = 'x' WHERE id = 3"),
        (SEARCH, "INSERT INTO search (search) VALUES ('optimize')"),
    ],
    ids=["oldest", "updated", "heartbeat", "retention", "without a key", "both", "index"],
)
def test_housekeeping_passes_after_a_crash(judge, rows, start):
    """The database has not gone back in time."""
    assert judge(rows, start) == ""


@pytest.mark.parametrize(
    ("rows", "start", "harm"),
    [
        (NOTES, "DELETE FROM notes WHERE id = 3", "has lost 1 of 3 rows"),
        (MANY_NOTES, "DELETE FROM notes WHERE id > 8910", "has lost 90 of 9,000 rows"),
    ],
)
def test_the_newest_rows_may_only_go_at_an_orderly_restart(judge, rows, start, harm):
    """Even then, they must not have been in a log that the new container lacks."""
    assert judge(rows, start) == f"{harm}, which nothing explains"
    assert judge(rows, start, fault="DownAndUp") == ""
    assert harm in judge(rows, start, fault="DownAndUp", discarded=[f"{FILE}-wal"])


@pytest.mark.parametrize("rows", [NOTES, MANY_NOTES], ids=["small", "large"])
@pytest.mark.parametrize("start", ["DELETE FROM notes", "DROP TABLE notes"])
def test_a_table_that_an_orderly_start_empties_is_lost(judge, rows, start):
    """No statement to SQLite can be seen."""
    assert "after the start of web" in judge(rows, start, fault="Restart")


def test_a_larger_original_does_not_hide_a_loss_in_the_copy(judge):
    """VACUUM makes each table look like another one."""
    start = "DELETE FROM notes WHERE id = 2; VACUUM"
    harm = judge(NOTES, start, first_start="DELETE FROM notes WHERE id = 3;")
    assert harm == "has lost 1 of 2 rows, which nothing explains"
