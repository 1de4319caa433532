"""The agent of an update, beside a real SQLite in another process."""

import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest

from straybit_faults.disk import update_protocol as protocol
from straybit_faults.disk.protocol import DiskError
from straybit_faults.disk.update_agent import UpdateAgent

pytestmark = pytest.mark.linux("inotify and syncfs")

PATH = "data/app.db"
WRITER = """
import sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=0)
for line in sys.stdin:
    try:
        db.executescript(line)
        print("done", flush=True)
    except sqlite3.OperationalError as error:
        print(error, flush=True)
"""
INSERT = "INSERT INTO notes VALUES ('x');"
MODES = pytest.mark.parametrize("mode", ["delete", "truncate", "wal"])


@pytest.fixture
def volume(tmp_path):
    (tmp_path / "store").mkdir()
    (tmp_path / "volumes" / "data").mkdir(parents=True)
    return tmp_path / "volumes" / "data"


@pytest.fixture
def agent(volume, tmp_path):
    with closing(UpdateAgent(volume.parent, tmp_path / "store")) as agent:
        yield agent


@pytest.fixture
def run(volume, agent, mode):
    """Begin to watch a database with one table, and return what runs SQL in it."""
    command = [sys.executable, "-Sc", WRITER, str(volume / "app.db")]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as writer:

        def run(sql):
            print(sql, file=writer.stdin, flush=True)
            return writer.stdout.readline().strip()

        assert run(f"PRAGMA journal_mode={mode}; CREATE TABLE notes (body); {INSERT}") == "done"
        agent.perform(protocol.WatchCommits([PATH]))
        yield run


def counts(agent):
    (commits,) = agent.perform(protocol.CountCommits())
    return commits.count, commits.since_schema_change


def await_refusal(run):
    """The agent reports the limit just before it has the lock."""
    attempt = "BEGIN EXCLUSIVE; ROLLBACK;"
    return next(answer for answer in (run(attempt) for _ in range(10**5)) if answer != "done")


@MODES
def test_commits_are_counted_apart_from_a_change_of_the_schema_on(agent, run):
    """A transaction is one commit, and a statement that changes nothing is none."""
    run(f"CREATE TABLE IF NOT EXISTS notes (body); BEGIN; {INSERT} ROLLBACK;")
    assert counts(agent) == (0, 0)
    run(f"{INSERT} BEGIN; {INSERT} {INSERT} COMMIT;")
    assert counts(agent) == (2, 0)
    run("ALTER TABLE notes ADD title;")
    assert counts(agent) == (3, 1)
    run("UPDATE notes SET title = 'y';")
    assert counts(agent) == (4, 2)


@MODES
def test_a_new_user_version_is_a_change_of_the_schema(agent, run):
    """Many programs record their migrations there."""
    run("PRAGMA user_version = 2;")
    assert counts(agent) == (1, 1)


@pytest.mark.parametrize("mode", ["wal"])
def test_a_log_that_is_reused_has_only_its_new_commits(agent, run):
    """After a checkpoint, its old frames stay behind the new ones."""
    run(f"{INSERT * 3} PRAGMA wal_checkpoint(RESTART);")
    assert counts(agent) == (3, 0)
    run(INSERT)
    assert counts(agent) == (4, 0)


@MODES
def test_the_writer_cannot_commit_from_the_limit_until_its_release(agent, run):
    """Ordinary writes before the change of the schema do not count."""
    agent.perform(protocol.SetLimit(commits=2))
    assert run(INSERT * 3) == "done"
    assert counts(agent) == (3, 0)
    agent.perform(protocol.SetLimit(commits=2))
    assert run("CREATE TABLE posts (body);") == "done"
    assert agent.perform(protocol.AwaitLimit(0)) is None
    assert run(INSERT) == "done"
    assert agent.perform(protocol.AwaitLimit(10)).since_schema_change == 2
    assert await_refusal(run) == "database is locked"
    assert counts(agent) == (5, 2)
    assert run(f"PRAGMA busy_timeout = 10000; {INSERT}") == "done"


@MODES
def test_each_commit_counts_while_the_writer_is_starting(agent, run):
    """A migration may only change data."""
    agent.perform(protocol.SetLimit(commits=1, starting=[PATH]))
    run(INSERT)
    assert agent.perform(protocol.AwaitLimit(10)) == protocol.Commits(path=PATH, count=1)
    assert await_refusal(run) == "database is locked"


def test_databases_are_found_by_their_header(agent, volume):
    """Their names say nothing."""
    (volume / "fake.db").write_bytes(bytes(4096))
    (volume / "deep").mkdir()
    with closing(sqlite3.connect(volume / "deep" / "state")) as db:
        db.execute("CREATE TABLE notes (body)")
    assert agent.perform(protocol.FindDatabases(["data"])) == ["data/deep/state"]


def test_saved_volumes_are_loaded_as_they_were(agent, volume):
    """A migration may have moved, changed and added files."""
    for name in ("moved", "changed"):
        (volume / name).write_text(name)
    agent.perform(protocol.SaveVolumes())
    (volume / "moved").rename(volume / "new")
    (volume / "changed").write_text("CHANGED")
    agent.perform(protocol.LoadVolumes())
    files = {file.name: file.read_text() for file in volume.iterdir()}
    assert files == {"moved": "moved", "changed": "changed"}


def test_volumes_above_the_limit_are_refused(agent, volume):
    """The stores would be paused for too long."""
    (volume / "large").write_bytes(b"x" * 3 * 10**6)
    with pytest.raises(DiskError, match="more than 2 MB"):
        agent.perform(protocol.CheckRoom(2 * 10**6))
