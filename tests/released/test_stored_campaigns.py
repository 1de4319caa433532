"""A campaign of 0.1 opens from its database alone."""

import json
import sqlite3
from contextlib import closing

import msgspec
import pytest

from straybit.search.campaign.store import DATABASE, journal_paths, read_campaign


@pytest.fixture
def folder(straybit, tmp_path):
    """A campaign that stopped early, as 0.1 left it, without its journal:
    its database has the plan.
    """
    aim = ("--census", "gossip-1:gossip-2/state", "--field", "gossip-1.load", "--defences", "none")
    straybit("campaign", *aim, "--stop-at", "MASKED=3", "--out", "c")
    folder = tmp_path / "c"
    store = read_campaign(folder)
    (folder / DATABASE).unlink()
    with closing(sqlite3.connect(folder / DATABASE)) as database, database:
        database.execute(
            "CREATE TABLE meta (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID"
        )
        database.execute("CREATE TABLE trials (number INTEGER PRIMARY KEY, record TEXT NOT NULL)")
        head = {
            "schema": "1",
            "backend": store.backend,
            "plan": msgspec.json.encode(store.plan).decode(),
        }
        database.executemany("INSERT INTO meta VALUES (?, ?)", head.items())
        rows = [
            (int(trial.id.rpartition("-")[2]), msgspec.json.encode(trial).decode())
            for trial in store.trials()
        ]
        database.executemany("INSERT INTO trials VALUES (?, ?)", rows)
    for path in journal_paths(folder):
        path.unlink()
    return folder


def test_a_database_is_enough(folder, straybit):
    """A database alone is enough to replay a trial, redraw the map, and resume without a loss."""
    known = read_campaign(folder).trials()
    assert straybit("replay", known[0].id, "--run", "c").ret == 0
    (folder / "map.json").unlink()
    straybit("report", "c")
    assert (folder / "map.json").is_file()
    assert read_campaign(folder).trials() == known
    straybit("campaign", "--resume", "c")
    whole = read_campaign(folder)
    assert len(whole.trials()) == len(whole.plan.flips) > len(known)
    assert whole.trials()[: len(known)] == known
    assert json.loads((folder / "map.json").read_text())["planned"] == len(whole.plan.flips)


def test_a_database_without_a_plan_is_no_campaign(straybit, tmp_path):
    """A database without a plan,
    which later versions write as a copy for other programs, is refused.
    """
    (tmp_path / "c").mkdir()
    (tmp_path / "c" / DATABASE).write_bytes(b"")
    result = straybit("campaign", "--resume", "c")
    assert result.ret == 2
    result.stderr.fnmatch_lines(["Error: c has no journal of a campaign: name a campaign's folder"])
