"""The copy of a Sentinel that is running."""

import pytest

from .._live.copies import expect_data_in_copy

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_the_sentinels_watch_the_copies(project):
    """Their files have the addresses of the original, which the copy cannot reach."""
    nodes = ["redis-1", "redis-2", "redis-3"]
    write = ["redis-cli", "-e", "set", "price", "19.99"]
    read = ["redis-cli", "get", "price"]
    output = expect_data_in_copy(project, "sentinel", nodes, write=write, read=read)
    assert "compared 1 key" in output
    assert "test_a_failover_loses_nothing" in project.tests.read_text()
