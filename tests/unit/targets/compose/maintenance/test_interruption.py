"""Where a migration of PostgreSQL or MySQL is killed, from the bytes of its connection."""

import pytest
from captures import capture_of

from straybit.engine.capture.messages import Capture
from straybit.targets.compose.maintenance.whole.interruption import kills
from straybit.targets.compose.maintenance.whole.interruption.kills import KillPoint, SqliteKill
from straybit.targets.compose.maintenance.whole.interruption.sql_progress import (
    MAX_CHANGES,
    SqlProgress,
)
from straybit.targets.compose.maintenance.whole.interruption.statements import Effect, effect_of
from straybit.targets.compose.maintenance.whole.interruption.store_calls import StoreCalls
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

LINK = "web:db"
FIRST = kills.next_point([])
AFTER_ONE = KillPoint(commits=1, takes_transaction=False)
COPY = [
    "CREATE TABLE posts (body text)",
    "INSERT INTO posts SELECT body FROM notes WHERE body <> 'secret'",
    "DROP TABLE notes",
]


def packet(kind, content):
    return kind + (4 + len(content)).to_bytes(4) + content


def postgres(*statements):
    """Return one connection. A statement that ends with `!` is refused."""
    talk = [b">\0\0\0\x12\0\3\0\0user\0ann\0\0", b"<" + packet(b"Z", b"I")]
    status = b"I"
    for sql in statements:
        status = {"BEGIN": b"T", "COMMIT": b"I", "ROLLBACK": b"I"}.get(sql, status)
        result = packet(b"E", b"SERROR\0\0") if sql.endswith("!") else packet(b"C", b"OK\0")
        talk += [b">" + packet(b"Q", sql.encode() + b"\0"), b"<" + result + packet(b"Z", status)]
    return capture_of(*talk, link=LINK)


def mysql(*statements):
    """Return one connection without autocommit, on which a change of the schema commits."""

    def numbered(number, content):
        return len(content).to_bytes(3, "little") + bytes([number]) + content

    def ok(number, is_open):
        return b"<" + numbered(number, bytes([0, 0, 0, is_open, 0, 0, 0]))

    talk = [b"<" + numbered(0, b"\x0a8.0\0" + bytes(40)), b">" + numbered(1, bytes(40)), ok(2, 0)]
    for sql in statements:
        talk += [b">" + numbered(0, b"\3" + sql.encode()), ok(1, sql.startswith("INSERT"))]
    return capture_of(*talk, link=LINK)


def kill_in(capture, point, *, is_starting=True):
    """Hold each query as the proxy does, and return the kill, if there is one."""
    calls, progress = StoreCalls([LINK]), SqlProgress(point, lambda _: is_starting)
    for message in capture.messages:
        calls.add(Capture((message,)))
        if message.direction is Direction.DOWN:
            progress.note_reply(message)
        elif message.kind == "query":
            place = {"link": LINK, "proxy": LINK, "offset": message.offset}
            receipt = Receipt(direction=Direction.UP, identity=message.identity, **place)
            if kill := progress.admit(calls.take_held(receipt)):
                return kill
    assert calls.find_unheld_change() is None
    return None


@pytest.mark.parametrize(
    ("sql", "effect"),
    [
        ("create table t (a int)", Effect.SCHEMA),
        ("DROP TABLE IF EXISTS t", Effect.SCHEMA),
        ("BEGIN; ALTER TABLE t ADD b int; COMMIT", Effect.SCHEMA),
        ("CREATE UNIQUE INDEX IF NOT EXISTS i ON t (a)", Effect.REPEATABLE),
        ("CREATE OR REPLACE VIEW v AS SELECT ?", Effect.REPEATABLE),
        ("INSERT INTO t VALUES (?) ON CONFLICT DO NOTHING", Effect.REPEATABLE),
        ("WITH old AS (DELETE FROM t RETURNING a) SELECT a FROM old", Effect.DATA),
        ("WITH one AS (SELECT a FROM t FOR UPDATE) SELECT a FROM one", Effect.NONE),
        ("ROLLBACK TO SAVEPOINT s", Effect.NONE),
        ("SET search_path = public", Effect.NONE),
    ],
)
def test_the_effect_of_a_request(sql, effect):
    """Of several statements, the strongest counts."""
    assert effect_of(sql) is effect


def test_a_transaction_is_killed_once_just_before_its_commit():
    """The next start has nothing left after that commit, so it is spared."""
    migration = postgres("BEGIN", *COPY, "COMMIT")
    kill = kill_in(migration, FIRST)
    assert (
        str(kill) == "web between `DROP TABLE notes` and `COMMIT`, after 3 statements and 0 commits"
    )
    assert kill_in(migration, kills.next_point([kill])) is None


def test_each_kill_comes_after_more_commits():
    """Its description has no contents."""
    migration = postgres(*COPY)
    first = kill_in(migration, FIRST)
    second = kill_in(migration, kills.next_point([first]))
    assert kills.describe_kills([first, second]) == (
        "straybit killed web between `CREATE TABLE posts` and `INSERT INTO posts`, "
        "after 1 statement and 1 commit, and then web between `INSERT INTO posts` and "
        "`DROP TABLE notes`, after 2 statements and 2 commits"
    )
    assert kill_in(migration, kills.next_point([first, second])) is None


def test_a_version_that_is_recorded_after_the_commit_is_a_point():
    """The next start would run that transaction again."""
    migration = postgres("BEGIN", *COPY, "COMMIT", "INSERT INTO versions VALUES (2)")
    assert kill_in(migration, AFTER_ONE).held == "INSERT INTO versions"


def test_mysql_commits_a_change_of_the_schema_inside_a_transaction():
    """Only the server's replies show that."""
    kill = kill_in(mysql(*COPY, "COMMIT"), FIRST)
    assert (kill.last, kill.commits, kill.is_in_transaction) == ("CREATE TABLE posts", 1, False)


@pytest.mark.parametrize(
    "statements",
    [
        ["BEGIN", *["CREATE TABLE IF NOT EXISTS notes (body text)"] * 3, "COMMIT"],
        ["CREATE TABLE notes (body text)!", "CREATE TABLE users (name text)!"],
        ["BEGIN", "CREATE TABLE probe (a int)", "ROLLBACK", "BEGIN", "COMMIT"],
    ],
    ids=["repeated", "refused", "undone"],
)
def test_a_start_that_changes_nothing_is_spared(statements):
    """It has no migration."""
    assert kill_in(postgres(*statements), FIRST) is None


def test_writes_are_a_migration_only_while_their_service_is_starting():
    """A change of the schema is one at any time, since some servers listen first."""
    writes = postgres("UPDATE prices SET cents = cents * 100", "INSERT INTO versions VALUES (2)")
    assert kill_in(writes, FIRST).last == "UPDATE prices"
    assert kill_in(writes, FIRST, is_starting=False) is None
    assert kill_in(postgres(*COPY), FIRST, is_starting=False).held == "INSERT INTO posts"


def test_a_long_transaction_is_killed_at_most_twice():
    """No start would get to its commit, if each were killed."""
    migration = postgres("BEGIN", *["UPDATE notes SET body = ''"] * (MAX_CHANGES + 1), "COMMIT")
    first = kill_in(migration, FIRST)
    second = kill_in(migration, kills.next_point([first]))
    assert (first.statements, second.statements) == (MAX_CHANGES, MAX_CHANGES)
    assert kills.next_point([first, second]) is None


def test_the_kills_end_after_the_last_step():
    """The migration is then left to finish."""
    kill = SqliteKill(service="web", path="/data/app.db", commits=1, is_late=False)
    points = [kills.next_point([kill] * count) for count in range(len(kills.STEPS) + 1)]
    assert [point and point.commits for point in points] == [*kills.STEPS, None]


def test_what_the_proxy_has_not_held_or_read_is_remembered():
    """Each of these is a gap, and must not count as an update without a migration."""
    calls = StoreCalls([LINK])
    calls.add(postgres(*COPY))
    assert calls.find_unheld_change().name == "CREATE TABLE posts"

    hello = b">\x16\x03\x01\x00\x04\x01\x00\x00\x00"
    data = b">\x17\x03\x03\x00\x02hi"
    calls.add(capture_of(b">\0\0\0\x08\x04\xd2\x16\x2f", b"<S", hello, data, link=LINK))
    assert calls.unread == {("web", "db"): "they use TLS"}

    calls.add(capture_of(b">*2\r\n$3\r\nGET\r\n$1\r\na\r\n", link="web:redis"))
    assert not calls.other_writes
    calls.add(capture_of(b">*2\r\n$3\r\nDEL\r\n$1\r\na\r\n", link="web:redis"))
    assert calls.other_writes == {("web", "redis")}


@pytest.mark.parametrize(
    ("works_without", "words"),
    [
        (True, "cannot resume: straybit killed web after 1 commit to /a.db"),
        (None, "could not try the same update without a kill"),
        (False, "The update also fails without a kill"),
    ],
)
def test_the_cause_says_what_the_control_has_shown(works_without, words):
    """A broken update is not blamed on the kill."""
    kill = SqliteKill(service="web", path="/a.db", commits=1, is_late=False)
    diagnosis = kills.explain_failure(kill, works_without=works_without)
    assert words in diagnosis.evidence
    assert ("take a backup" in diagnosis.remedy.text) is (works_without is not False)
