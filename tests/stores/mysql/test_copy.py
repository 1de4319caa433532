"""The copy of a MySQL that is running."""

import pytest
from drafting import PASSWORD

from .._live.copies import expect_data_in_copy

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_the_replica_follows_the_copy_of_its_source(project):
    """Both have the row, and the trial compares it."""
    mysql = ["mysql", "-h", "127.0.0.1", f"-p{PASSWORD}", "--execute"]
    table = "CREATE TABLE shop.prices (price text); INSERT INTO shop.prices VALUES (19.99)"
    write = [*mysql, f"CREATE DATABASE shop; {table}"]
    read = [*mysql, "TABLE shop.prices"]
    output = expect_data_in_copy(project, "mysql", ["source", "replica"], write=write, read=read)
    assert "compared 1 row of your table shop.prices" in output
