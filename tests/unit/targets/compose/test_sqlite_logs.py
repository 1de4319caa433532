"""A backup of a real SQLite file, with and without the commits in its write-ahead log."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from straybit.causes.kinds import CauseKind
from straybit.causes.wording import describe_advice
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.own_data import DatasetChange, MissingLog, OwnDataCheck
from straybit.chaos.history.survey import Dataset
from straybit.targets.compose.evidence.backup_advice import explain_restore
from straybit.targets.compose.evidence.volume_remedy import suggest_volumes
from straybit.targets.compose.own_data.sqlite_logs import LogWatch

from ...chaos.histories import outage_history

FILE = "/data/app.db"


def copy_file(database, data, backups):
    shutil.copy(data / "app.db", backups)


def copy_both(database, data, backups):
    shutil.copytree(data, backups, dirs_exist_ok=True)


def ask_sqlite(database, data, backups):
    with closing(sqlite3.connect(backups / "app.db")) as copy:
        database.backup(copy)


def copy_after_checkpoint(database, data, backups):
    database.execute("pragma wal_checkpoint")
    copy_file(database, data, backups)


def copy_nothing(database, data, backups):
    pass


def read_file(path):
    return bytearray(Path(path).read_bytes() if Path(path).exists() else b"")


@pytest.mark.parametrize(
    ("back_up", "is_plain_copy"),
    [
        (copy_file, True),
        (ask_sqlite, False),
        (copy_both, None),
        (copy_after_checkpoint, None),
        (copy_nothing, None),
    ],
)
def test_only_a_plain_copy_is_known_to_lack_the_log(tmp_path, back_up, is_plain_copy):
    """None stands for a restore in which no log is missing."""
    data, backups = tmp_path / "data", tmp_path / "backups"
    data.mkdir()
    backups.mkdir()
    with closing(sqlite3.connect(data / "app.db")) as database:
        database.executescript("pragma journal_mode = wal; create table notes as select 'apple'")
        back_up(database, data, backups)
        watch = LogWatch(str(data / "app.db"), read_file)
    shutil.rmtree(data)
    backups.rename(data)
    log = watch.inspect_restored()
    assert (log and log.is_plain_copy) == is_plain_copy


def explain(missing_log, *, is_gone=True, interruption=""):
    change = DatasetChange(dataset=Dataset("database", FILE), is_gone=is_gone, size=3)
    check = OwnDataCheck(
        store=f"web:{FILE}",
        item="row",
        service="web",
        changes=(change,),
        is_restored=True,
        missing_log=missing_log,
    )
    backup = BackupRecord(began=0, ended=1, first_event=0, interruption=interruption)
    history = outage_history(own_data=[check], backup=backup)
    risk = Risk.LOST_OLD_DATA if is_gone else Risk.NO_RECOVERY
    return list(explain_restore(history, [risk], lambda _: None, suggest_volumes))


@pytest.mark.parametrize("interruption", ["", "its disk was full"])
def test_the_missing_log_is_named(interruption):
    """An interruption is not to blame, since the copy of the file is whole."""
    cause, *_ = explain(MissingLog(FILE, is_plain_copy=True), interruption=interruption)
    assert (cause.kind, cause.is_only_possible) == (CauseKind.BACKUP_LACKS_SQLITE_LOG, False)
    assert f"not its write-ahead log {FILE}-wal" in cause.evidence


def test_a_log_that_may_not_be_needed_only_gets_a_remark():
    """The restored file has other bytes, as one that SQLite has written does."""
    advice = explain(MissingLog(FILE, is_plain_copy=False))
    assert advice[0].kind is CauseKind.BACKUP_OMITS_DATA
    assert "If the backup only copies the first file" in " ".join(describe_advice(advice))


def test_another_failure_is_blamed_on_neither_the_log_nor_a_cluster():
    """All rows are back, and the application has only one node."""
    (cause,) = explain(MissingLog(FILE, is_plain_copy=True), is_gone=False)
    assert cause.kind is CauseKind.RESTORE_LACKS_FILES
