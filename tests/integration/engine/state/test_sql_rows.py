"""The readers of PostgreSQL, MariaDB and SQLite, on real databases."""

import random
import sqlite3
from collections import Counter
from contextlib import ExitStack, closing
from functools import partial

import pg8000.dbapi
import pymysql
import pytest
import servers
from store_readers import changed, reading

from straybit.apps.application.store_places import LocalPlaces
from straybit.backends.clock import LIVE
from straybit.engine.state.readers import mysql_tables, postgres_tables
from straybit.engine.state.readers.logins import StoreLogin
from straybit.engine.state.readers.mysql import MysqlReader
from straybit.engine.state.readers.postgres import PostgresReader
from straybit.engine.state.readers.sqlite import SqliteReader
from straybit.engine.state.rows import StoreError

pytestmark = pytest.mark.fetched

SERVERS = ["postgres", "postgres 13", "mariadb", "mariadb program"]
PASSWORD = "only for this test"


def only(*kinds):
    return pytest.mark.parametrize("shop", kinds, indirect=True)


@pytest.fixture(scope="module")
def postgres():
    with servers.postgres() as address:
        yield address


@pytest.fixture(scope="module")
def mariadb():
    with servers.mariadb() as address:
        yield address


def execute(connection, *statements):
    cursor = connection.cursor()
    for statement in statements:
        cursor.execute(statement)
    return cursor.fetchall() if cursor.description else None


def connect_postgres(address, database="shop"):
    connection = pg8000.dbapi.connect("tester", address[0], database, address[1])
    connection.autocommit = True
    return connection


class Shop(ExitStack):
    """An empty database."""

    def __init__(self, connect, open_reader):
        super().__init__()
        self._connect = connect
        self._open_reader = open_reader
        self.run = self.session()

    def session(self):
        return partial(execute, self.enter_context(closing(self._connect())))

    def reader(self, **settings):
        return self.enter_context(self._open_reader(**settings))


def postgres_shop(address):
    with closing(connect_postgres(address, "postgres")) as admin:
        execute(admin, "DROP DATABASE IF EXISTS shop", "CREATE DATABASE shop")
    open_reader = partial(reading, PostgresReader, address, StoreLogin("tester", "", "shop"))
    return Shop(partial(connect_postgres, address), open_reader)


def mariadb_shop(address, home=None):
    settings = {"user": "root", "autocommit": True, "sql_mode": "ANSI_QUOTES"}
    connect = partial(pymysql.connect, host=address[0], port=address[1], **settings)
    with connect() as admin:
        execute(admin, "DROP DATABASE shop", "CREATE DATABASE shop CHARACTER SET utf8mb4")
    open_reader = partial(reading, MysqlReader, address, StoreLogin("root", "", "shop"))
    if home:
        options = f"[client]\nuser=root\nprotocol=tcp\nhost={address[0]}\nport={address[1]}\n"
        (home / ".my.cnf").write_text(options)
        words = ["env", f"HOME={home}"]
        open_reader = partial(reading, MysqlReader, address, environment={}, exec_words=words)
    return Shop(partial(connect, database="shop"), open_reader)


def sqlite_shop(path, mode):
    def open_reader(**settings):
        read_file = partial(LocalPlaces([]).read_file, "db")
        return closing(SqliteReader("db", str(path), read_file=read_file, **settings))

    shop = Shop(partial(sqlite3.connect, path, isolation_level=None), open_reader)
    shop.run(f"PRAGMA journal_mode = {mode}", "PRAGMA wal_autocheckpoint = 20", "VACUUM")
    return shop


@pytest.fixture(params=[*SERVERS, "sqlite delete", "sqlite wal"])
def shop(request, tmp_path, monkeypatch):
    kind, _, variant = request.param.partition(" ")
    if variant == "13":
        monkeypatch.setattr(postgres_tables, "_FIRST_WITH_RANGE_SCANS", 10**9)
    if kind == "postgres":
        database = postgres_shop(request.getfixturevalue(kind))
    elif kind == "mariadb":
        database = mariadb_shop(request.getfixturevalue(kind), variant and tmp_path)
    else:
        database = sqlite_shop(tmp_path / "shop.db", variant)
    with database:
        database.run("CREATE TABLE stock (id int PRIMARY KEY, n int)")
        database.run("INSERT INTO stock VALUES (1, 10), (2, 20)")
        yield database


def stock(id, before, after):
    cells = [None if n is None else {"id": str(id), "n": str(n)} for n in (before, after)]
    return ("stock", str(id), *cells)


def test_rows_are_added_updated_and_removed(shop):
    """Each change comes once, with the row as it was, and a write of the same value is none."""
    reader = shop.reader()
    shop.run("INSERT INTO stock VALUES (3, 30)", "UPDATE stock SET n = 9 WHERE id = 1")
    shop.run("DELETE FROM stock WHERE id = 2")
    assert changed(reader) == [stock(1, 10, 9), stock(2, 20, None), stock(3, None, 30)]
    assert changed(reader) == []
    shop.run("UPDATE stock SET n = n")
    assert changed(reader) == []


def test_a_new_table_with_odd_names_and_values(shop):
    """All kinds of databases give the same cells, whatever needs quotes."""
    reader = shop.reader()
    table = '"order `:a\'s"" {0}"'
    shop.run(
        f'CREATE TABLE {table} ("select" varchar(9) UNIQUE, t boolean, price decimal(20, 2), '
        "tiny double precision, doc text, note text, word text, absent text)",
        f"INSERT INTO {table} VALUES ('a', true, 5000000000.25, 1e-7, "
        """'{"to": {"tags": [1, 2]}}', 'it''s\n\t🙂', 'NULL', NULL)""",
    )
    cells = {"select": "a", "t": "true", "price": "5000000000.25", "tiny": "0.0000001"}
    cells |= {"doc.to.tags": "[1, 2]", "doc.to.tags.length": "2"}
    cells |= {"note": "it's\n\t🙂", "word": "NULL"}
    assert changed(reader) == [("order `:a's\" {0}", "a", None, cells)]
    shop.run(f"DROP TABLE {table}")
    assert changed(reader) == [("order `:a's\" {0}", "a", cells, None)]


def test_equal_rows_without_a_key_are_counted(shop):
    """Two more copies of a row are two changes, and an excluded table has none."""
    shop.run("CREATE TABLE log (n int)", "INSERT INTO log VALUES (1)")
    reader = shop.reader(is_excluded="stock".__eq__)
    shop.run("INSERT INTO log VALUES (1), (1)", "DELETE FROM stock")
    assert changed(reader) == 2 * [("log", "", None, {"n": "1"})]


def test_a_new_column_changes_the_rows(shop):
    """A column with a default is seen, although no row was written."""
    shop.run("DELETE FROM stock WHERE id = 2")
    reader = shop.reader()
    shop.run("ALTER TABLE stock ADD size int DEFAULT 7")
    assert [change.after for change in reader.changes()] == [{"id": "1", "n": "10", "size": "7"}]


def test_changes_add_up_to_the_table(shop):
    """After random writes and rollbacks in several chunks, the changes lead to the real rows."""
    shop.run("INSERT INTO stock VALUES " + ", ".join(f"({id}, 0)" for id in range(3, 8000)))
    rows = Counter(map(tuple, shop.run("SELECT * FROM stock")))
    reader = shop.reader()
    choices = random.Random(1)
    for turn in range(5):
        shop.run(
            "BEGIN",
            f"UPDATE stock SET n = n + 1 WHERE id & 31 = 0 AND id > {choices.randrange(8000)}",
            f"DELETE FROM stock WHERE id = {choices.randrange(8000)}",
            f"INSERT INTO stock VALUES ({-turn}, 5)",
        )
        assert changed(reader) == []
        shop.run("ROLLBACK" if turn == 2 else "COMMIT")
        for change in reader.changes():
            for cells, sign in ((change.before, -1), (change.after, 1)):
                if cells:
                    rows[int(cells["id"]), int(cells["n"])] += sign
    assert rows == Counter(map(tuple, shop.run("SELECT * FROM stock")))


@only(*SERVERS)
def test_a_late_commit_and_truncate(shop):
    """A transaction that commits after a younger one is seen then, and so is TRUNCATE."""
    reader = shop.reader()
    slow = shop.session()
    slow("BEGIN", "UPDATE stock SET n = 11 WHERE id = 1")
    shop.run("UPDATE stock SET n = 21 WHERE id = 2")
    assert changed(reader) == [stock(2, 20, 21)]
    slow("COMMIT")
    assert changed(reader) == [stock(1, 10, 11)]
    shop.run("TRUNCATE stock")
    assert changed(reader) == [stock(1, 11, None), stock(2, 21, None)]


@only("postgres")
def test_partitions_schemas_and_triggers(shop):
    """What a trigger writes into a partition is a row of its table, and VACUUM changes nothing."""
    shop.run(
        "CREATE SCHEMA books",
        "CREATE TABLE books.log (id int PRIMARY KEY, b bytea, m money) PARTITION BY RANGE (id)",
        "CREATE TABLE part PARTITION OF books.log DEFAULT",
        "CREATE FUNCTION log() RETURNS trigger LANGUAGE plpgsql AS "
        "$$BEGIN INSERT INTO books.log VALUES (1, 'text', 1200.5); RETURN NULL; END$$",
        "CREATE TRIGGER log AFTER UPDATE ON stock EXECUTE FUNCTION log()",
    )
    reader = shop.reader()
    shop.run("UPDATE stock SET n = n")
    assert changed(reader) == [("books.log", "1", None, {"id": "1", "b": "text", "m": "1200.50"})]
    shop.run("VACUUM FULL stock")
    assert changed(reader) == []


@only("postgres")
def test_postgres_is_connected_again(shop):
    """Nothing is lost when the server ends the reader's connection."""
    reader = shop.reader()
    shop.run(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name='straybit'",
        "DELETE FROM stock WHERE id = 1",
    )
    assert changed(reader) == [stock(1, 10, None)]


@only("mariadb", "mariadb program")
def test_mariadb_is_connected_again(shop):
    """Nothing is lost when the server ends the reader's connection."""
    reader = shop.reader()
    [(newest,)] = shop.run("SELECT max(id) FROM information_schema.processlist")
    shop.run(f"KILL {newest}", "DELETE FROM stock WHERE id = 1")
    assert changed(reader) == [stock(1, 10, None)]


def test_a_database_can_be_dropped_while_it_is_read(postgres):
    """The reader's connection does not make a `reset` with DROP DATABASE fail."""
    with postgres_shop(postgres) as shop:
        shop.run("CREATE TABLE stock (id int PRIMARY KEY, n int)", "INSERT INTO stock SELECT 1, 2")
    login = StoreLogin("tester", "", "shop")
    with reading(PostgresReader, postgres, login) as reader, postgres_shop(postgres):
        assert changed(reader) == [stock(1, 2, None)]


@only("postgres")
def test_hidden_rows_are_an_error(shop, postgres):
    """A login from which a policy hides rows does not make a table look empty."""
    shop.run("DROP ROLE IF EXISTS clerk", "CREATE ROLE clerk LOGIN", "GRANT ALL ON stock TO clerk")
    shop.run("ALTER TABLE stock ENABLE ROW LEVEL SECURITY")
    with pytest.raises(StoreError, match=r"db cannot be read: .*row-level security.*--state db="):
        reading(PostgresReader, postgres, StoreLogin("clerk", "", "shop"))


@only("postgres")
@pytest.mark.parametrize("names", ["POSTGRES_USER POSTGRES", "POSTGRESQL_USERNAME POSTGRESQL"])
def test_postgres_with_a_password_in_a_file(shop, postgres, names):
    """The variables of the official image and of Bitnami's give the login."""
    [(rules,)] = shop.run("SHOW hba_file")
    shop.run(
        "DROP ROLE IF EXISTS boss",
        f"CREATE ROLE boss SUPERUSER LOGIN PASSWORD '{PASSWORD}'",
        f"COPY (VALUES ('host all boss all scram-sha-256'), ('host all all all trust')) TO '{rules}'",
        "SELECT pg_reload_conf()",
    )
    user, prefix = names.split()
    environment = {user: "boss", f"{prefix}_PASSWORD_FILE": "/run/secrets/password"}
    with reading(PostgresReader, postgres, environment=environment) as reader:
        shop.run("DELETE FROM stock WHERE id = 1")
        assert changed(reader) == [stock(1, 10, None)]
    with pytest.raises(StoreError, match=r"authentication failed.*Set POSTGRES_USER and"):
        reading(PostgresReader, postgres, environment={user: "boss"})


@only("mariadb")
def test_mariadb_with_a_password_in_a_file(shop, mariadb, monkeypatch):
    """A user with no other privilege than SELECT will do, and no variable names the database."""
    monkeypatch.setattr(mysql_tables, "LARGE_ROWS", 1)
    shop.run(f"CREATE USER clerk@localhost IDENTIFIED BY '{PASSWORD}'")
    shop.run("GRANT SELECT ON shop.* TO clerk@localhost")
    environment = {"MYSQL_USER": "clerk", "MYSQL_PASSWORD_FILE": "/run/secrets/password"}
    with reading(MysqlReader, mariadb, environment=environment) as reader:
        shop.run("DELETE FROM stock WHERE id = 1")
        assert changed(reader) == [stock(1, 10, None)]
    with pytest.raises(StoreError, match=r"Access denied.*Set MYSQL_ROOT_PASSWORD"):
        reading(MysqlReader, mariadb, environment={"MYSQL_USER": "clerk"})


@only("mariadb")
def test_a_large_table_is_skipped_only_while_it_is_untouched(shop, monkeypatch):
    """Neither a cascade nor a second write in the same second hides behind UPDATE_TIME."""
    monkeypatch.setattr(mysql_tables, "LARGE_ROWS", 1)
    shop.run(
        "CREATE TABLE items (id int PRIMARY KEY) SELECT id FROM stock",
        "ALTER TABLE stock ADD FOREIGN KEY (id) REFERENCES items (id) ON DELETE CASCADE",
    )
    reader = shop.reader(is_excluded="items".__eq__)

    def is_skipped():
        before = reader.mirror.unchanged("stock")
        return reader.changes() == [] and reader.mirror.unchanged("stock") is before

    assert LIVE.wait_until(is_skipped, 30)
    shop.run("DELETE FROM items WHERE id = 1")
    assert changed(reader) == [stock(1, 10, None)]
    shop.run("UPDATE stock SET n = 21")
    assert changed(reader) == [stock(2, 20, 21)]
