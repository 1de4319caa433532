"""Both flavours tell a loss from the work of an application whose requests use TLS."""

import subprocess
from contextlib import contextmanager

import pytest
import servers
from brokers import running

from .._contract.programs import from_conda
from .server import COMMON

pytestmark = pytest.mark.fetched

DIGITS = " UNION ".join(f"SELECT {digit} AS n" for digit in range(10))
TABLES = f"""
CREATE TABLE digits AS {DIGITS};
CREATE TABLE notes (id int PRIMARY KEY, text text) PARTITION BY RANGE (id)
    (PARTITION old VALUES LESS THAN (9900), PARTITION newest VALUES LESS THAN MAXVALUE);
INSERT INTO notes SELECT a.n + 10 * b.n + 100 * c.n + 1000 * d.n, 'a'
    FROM digits a, digits b, digits c, digits d;
CREATE TABLE posts (id int PRIMARY KEY); INSERT INTO posts VALUES (1), (2);
CREATE TABLE tags (id int PRIMARY KEY, post int,
    FOREIGN KEY (post) REFERENCES posts (id) ON DELETE CASCADE);
INSERT INTO tags SELECT n, 1 + (n > 8) FROM digits;
CREATE TABLE sessions (id int PRIMARY KEY, expires_at datetime, expiry int unsigned);
INSERT INTO sessions VALUES (1, utc_timestamp(), NULL), (2, NULL, unix_timestamp() - 9);
CREATE TABLE drafts AS SELECT 1 AS id; CREATE TABLE users AS SELECT 1 AS id
"""


@contextmanager
def mysql(folder):
    program = [from_conda("mysql-server=9.6.0") / "bin/mysqld", *COMMON, f"--datadir={folder}/data"]
    subprocess.run([*program, "--initialize-insecure"], check=True)
    port = servers.free_port()
    options = [f"--port={port}", "--bind-address=127.0.0.1", "--socket=socket", "--mysqlx=off"]
    with running([*map(str, program), *options], port) as address:
        yield address


@pytest.mark.parametrize("kind", ["mariadb", "mysql"])
def test_only_the_applications_work_is_explained(driven, tmp_path, kind):
    """The second trial loses a partition, for which no row is deleted."""
    store = driven(servers.mariadb() if kind == "mariadb" else mysql(tmp_path), kind=kind)

    def run(statements):
        for statement in ["USE shop", *statements.split(";")]:
            store.probe.ask(statement)

    store.probe.ask("CREATE DATABASE IF NOT EXISTS shop")
    run(TABLES)
    judge = store.begin_trial()
    run("""
        DELETE FROM posts WHERE id = 1; DELETE FROM sessions; DELETE FROM notes WHERE id = 9000;
        UPDATE notes SET text = 'b' WHERE id IN (1, 9001)
    """)
    assert judge() == {}

    judge = store.begin_trial(has_restarted=False)
    run("""
        ALTER TABLE notes TRUNCATE PARTITION newest; DELETE FROM digits WHERE n = 1;
        DROP TABLE drafts; TRUNCATE users
    """)
    assert judge() == {
        "shop.notes": "has lost 100 of 9,999 rows, which nothing explains",
        "shop.drafts": "is gone, with 1 row after the start of web, which nothing explains",
        "shop.users": "has lost the 1 row it had after the start of web, "
        "and is no longer the same table",
    }
