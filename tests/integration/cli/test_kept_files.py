"""What commands do to files when the disk is full, or when a baseline lies in `--out`."""

import errno
import os
import sqlite3
from pathlib import Path

import pytest

CAMPAIGN = ("campaign", "--census=gossip-1:gossip-2/state", "--field=gossip-1.status", "--out=out")


@pytest.mark.parametrize("name", ["check", "follow", "disrupt"])
def test_a_baseline_with_the_name_of_a_report_is_refused(straybit, monkeypatch, dead_port, name):
    """The run would delete it first, and then write its own result there."""
    monkeypatch.setenv("SHOP_URL", f"http://127.0.0.1:{dead_port}")
    baseline = Path("out/result.json")
    baseline.parent.mkdir()
    baseline.write_text('{"values": []}')
    done = straybit(name, "--through=SHOP_URL", "--out=out", f"--baseline={baseline}", "--", "true")
    assert (done.returncode, baseline.read_text()) == (2, '{"values": []}')
    assert "would overwrite the baseline" in done.stderr


def test_a_campaign_does_not_overwrite_its_baseline(straybit):
    """Its next session would be compared with itself, and pass."""
    straybit(*CAMPAIGN)
    done = straybit("campaign", "--resume=out", "--baseline=out")
    assert done.returncode == 2
    assert "would overwrite the baseline out/map.json" in done.stderr


@pytest.mark.parametrize(
    ("words", "left"),
    [
        (("init", "out"), set()),
        (("compose", "--out=out/compose.yaml"), set()),
        (CAMPAIGN, {"journal.ndjson", "campaign.sqlite"}),
    ],
    ids=["init", "compose", "campaign"],
)
def test_a_full_disk_gets_a_sentence(straybit, monkeypatch, words, left):
    """No file is left that has only its beginning."""

    def write_nothing(path, _):
        path.touch()
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    Path("out").mkdir()
    monkeypatch.setattr(Path, "write_bytes", write_nothing)
    done = straybit(*words)
    assert (done.returncode, {path.name for path in Path("out").iterdir()}) == (2, left)
    assert "the disk is full, so out/" in done.stderr


def test_half_a_database_is_removed(straybit, monkeypatch):
    """SQLite reports a full disk in its own way."""
    connect = sqlite3.connect

    def connect_to_small_disk(path):
        database = connect(path)
        database.execute("PRAGMA max_page_count = 3")
        return database

    monkeypatch.setattr(sqlite3, "connect", connect_to_small_disk)
    done = straybit(*CAMPAIGN)
    assert "the disk is full, so out/campaign.sqlite could not" in done.stderr
    assert (done.returncode, list(Path("out").glob("campaign.sqlite?*"))) == (2, [])
