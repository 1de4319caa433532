"""The drafted scripts for files and SQLite, run by a real shell."""

import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing

from straybit.chaos.history.own_data import Place
from straybit.targets.compose.drafting import file_backups
from straybit.targets.compose.drafting.data_places import DataPlace


def test_the_scripts_bring_back_the_files_and_the_commits_in_the_log(tmp_path, monkeypatch):
    """The database is open, and the name of its folder means something to a shell."""
    data, backups = tmp_path / "it's $HOME", tmp_path / "backups"
    monkeypatch.setattr(file_backups, "FOLDER", str(backups))
    backups.mkdir()
    data.mkdir()
    (data / "photo").write_text("apple")
    places = [
        DataPlace(service="web", kind=kind, path=str(path), place=Place.MOUNT, files=1, size=1)
        for kind, path in (("folder", data), ("sqlite", data / "app.db"))
    ]
    scripts = file_backups.FileBackup("web", places, [f"{sys.executable} app.py"])

    with closing(sqlite3.connect(data / "app.db")) as database:
        database.executescript("pragma journal_mode = wal; create table notes as select 'birch'")
        for _ in range(2):
            subprocess.run(["sh", "-c", scripts.backup_script()], check=True)
    shutil.rmtree(data)
    data.mkdir()
    subprocess.run(["sh", "-c", scripts.restore_script()], check=True)

    assert sorted(path.name for path in data.iterdir()) == ["app.db", "photo"]
    assert (data / "photo").read_text() == "apple"
    with closing(sqlite3.connect(data / "app.db")) as database:
        assert database.execute("select * from notes").fetchall() == [("birch",)]
