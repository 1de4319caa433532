"""straybit's writes reach no change stream of MongoDB."""

import shlex

import pymongo
import pytest
from store_clusters import start_driven

from straybit.targets.cluster import cluster_of

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


def test_a_change_stream_gets_no_document(project):
    """One on another database is no obstacle."""
    command = "--replSet shop"
    project.write({"db": {"image": "straybit-store:mongodb", "command": command}})
    project.run("docker compose up --detach")
    initiate = "until mongosh --quiet --eval 'rs.initiate()'; do sleep 1; done"
    project.run(f"docker compose exec -T db sh -c {shlex.quote(initiate)}")
    service = {"image": "straybit-store:mongodb", "command": command}
    with start_driven(project, service, kind="mongodb") as system:
        (store,) = system.data.stores
        address = cluster_of(system).address("db", 27017)
        with pymongo.MongoClient(*address, directConnection=True) as client:
            with client.shop.watch(), client.straybit.orders.watch():
                assert store.room.review() == ""
            with client.straybit.watch():
                assert "Set `database` to another one" in store.room.review()
            with client.watch():
                assert "a change stream on all databases" in store.room.review()
