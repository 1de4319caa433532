"""The copy of a PostgreSQL that is running."""

import pytest

from .._live.copies import expect_data_in_copy

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_the_standby_follows_the_copy_of_its_primary(project):
    """Both have the row, and the trial compares it."""
    psql = ["psql", "-U", "shop", "-h", "127.0.0.1", "-Atc"]
    write = [*psql, "CREATE TABLE prices AS SELECT 19.99 AS price"]
    read = [*psql, "TABLE prices"]
    output = expect_data_in_copy(
        project, "postgres", ["primary", "standby"], write=write, read=read
    )
    assert "compared 1 row of your table shop.public.prices, on primary, standby" in output
