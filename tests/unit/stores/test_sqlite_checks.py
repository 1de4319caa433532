"""A database that only the application's SQLite can verify is not damaged."""

import sqlite3
from contextlib import closing

import pytest

from straybit.stores.own_data.sqlite import Check, read_database

TABLE = "CREATE TABLE names (id INTEGER PRIMARY KEY, name); INSERT INTO names VALUES (1, 'Øyvind');"
FUTURE_VIEW = """
CREATE VIEW later AS SELECT name FROM names; PRAGMA writable_schema = 1;
UPDATE sqlite_master SET sql = 'CREATE VIEW later AS SYNTAX OF THE FUTURE' WHERE name = 'later'
"""


def image_of(script):
    with closing(sqlite3.connect(":memory:")) as database:
        database.create_function("lower", 1, str.lower, deterministic=True)
        database.create_collation("by_length", lambda a, b: len(a) - len(b))
        database.executescript(TABLE + script)
        return bytearray(database.serialize())


def read(image, like=None):
    return read_database(image, is_exempt=lambda _: False, like=like)


@pytest.mark.parametrize(
    ("script", "check"),
    [
        ("CREATE INDEX plain ON names (name)", Check.ALL),
        ("CREATE INDEX folded ON names (lower(name))", Check.PAGES),
        ("CREATE INDEX sorted ON names (name COLLATE by_length)", Check.PAGES),
        (FUTURE_VIEW, Check.NOTHING),
    ],
)
def test_a_healthy_database_is_read(script, check):
    """The result says how much was verified, and the second read agrees."""
    before = read(image_of(script))
    assert (before.damage, before.check, before.tables["names"].size) == ("", check, 1)
    assert read(image_of(script), like=before) == before


def test_a_wrong_index_is_damage_if_it_was_right_before():
    """Its table is intact."""
    image = image_of("CREATE INDEX plain ON names (name)")
    before = read(image)
    image[image.rindex(b"yvind")] ^= 1
    assert read(image, like=before).damage


def test_a_schema_that_was_readable_must_stay_so():
    """Only a database that needed leniency before the fault gets it afterwards."""
    assert read(image_of(FUTURE_VIEW), like=read(image_of(""))).damage


def test_a_broken_page_is_damage_beside_an_unverified_index():
    """That also holds before any fault."""
    image = image_of("CREATE INDEX folded ON names (lower(name))")
    image[4096] = 0xFF
    assert read(image).damage
