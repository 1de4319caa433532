"""The values of a real MariaDB across a migration."""

import pytest
import servers
from migrations import VERDICTS, Application, expect_true_verdict

pytestmark = pytest.mark.fetched


@pytest.fixture(scope="module")
def address():
    with servers.mariadb() as address:
        yield address


@pytest.fixture
def web(driven, address, tmp_path):
    application = Application(tmp_path, driven(address, kind="mariadb"))
    application.run("DROP DATABASE IF EXISTS v2; CREATE OR REPLACE DATABASE shop; USE shop")
    return application


@pytest.mark.parametrize("version", VERDICTS)
def test_a_migration_of_notes_gets_its_true_verdict(web, version):
    """The good one renames the table and every column, and moves the files."""
    expect_true_verdict(web, version)


def test_another_type_changes_no_value(web):
    """A character set that lacks a letter does."""
    table = "`a``b %s {c}`"
    web.run(f"""
        CREATE TABLE {table} (number serial, name text CHARSET latin1, amount int, flag bit(1),
            token char(32), at datetime, place point, doc json);
        INSERT INTO {table} SELECT seq, concat(if(seq < 4, 'é', 'e'), seq), seq, 1, md5(seq), now(),
            point(1, 2), json_object('a', seq) FROM seq_1_to_30
    """)
    update = web.begin_update()
    web.run(f"""
        ALTER TABLE {table} MODIFY name text CHARSET utf8mb4, MODIFY amount decimal(10, 2),
            MODIFY flag bool, DROP number, MODIFY at date, ADD packed binary(16);
        UPDATE {table} SET packed = unhex(token), token = NULL, doc = json_detailed(doc)
    """)
    assert update.judge() == []

    web.run(
        f"UPDATE IGNORE {table} SET name = convert(name USING ascii), at = if(amount > 2, at, NULL)"
    )
    (line,) = update.judge()
    assert "has lost 3 of the 30 values in its column name" in line
    assert line.endswith("2 of the 30 values in its column at")


def test_an_empty_database_beside_the_old_one_fails(web):
    """A changed setting has led the application to another name."""
    web.run("CREATE TABLE notes AS SELECT 'the only note' AS body")
    update = web.begin_update()
    web.run("CREATE DATABASE v2; CREATE TABLE v2.notes LIKE notes")
    assert update.judge() == [
        "your database shop is abandoned: the update has made an empty one, v2"
    ]
