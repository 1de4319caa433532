"""The copy of a replica set that is running."""

import pytest

from .._live.copies import expect_data_in_copy

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_the_members_find_their_copies(project):
    """The job that has formed the set does not run again."""
    nodes = ["mongo-1", "mongo-2", "mongo-3"]
    insert = "db.prices.insertOne({price: 19.99})"
    write = ["mongosh", f"mongodb://{','.join(nodes)}/shop?replicaSet=rs0", "--eval", insert]
    find = "db.getMongo().setReadPref('nearest'); print(db.prices.findOne().price)"
    read = ["mongosh", "--quiet", "shop", "--eval", find]
    output = expect_data_in_copy(project, "mongodb", nodes, write=write, read=read)
    assert "compared 1 document of your collection shop.prices" in output
