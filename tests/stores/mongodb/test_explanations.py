"""A real MongoDB tells a loss from the work of an application."""

import pymongo
import pytest
from brokers import running
from servers import free_port

from .._contract.programs import from_conda

pytestmark = pytest.mark.fetched


def test_only_the_applications_work_is_explained(driven, cleanup, tmp_path):
    """The newest orders go without a deletion, and a start empties the drafts."""
    port = free_port()
    program = str(from_conda("mongodb=8.3.7") / "bin/mongod")
    options = [f"--dbpath={tmp_path}", f"--port={port}", "--bind_ip=127.0.0.1", "--nounixsocket"]
    store = driven(running([program, *options], port), kind="mongodb")
    shop = cleanup.enter_context(pymongo.MongoClient(*store.node.address())).shop
    for name, count in {"orders": 6000, "notes": 3, "drafts": 3, "jobs": 1}.items():
        shop[name].insert_many({"_id": number} for number in range(count))

    judge = store.begin_trial()
    shop.orders.aggregate([{"$match": {"_id": {"$lt": 5940}}}, {"$out": "orders"}])
    shop.notes.delete_one({"_id": 2})
    shop.drafts.delete_many({})
    shop.jobs.find_one_and_delete({})

    assert judge() == {
        "shop.orders": "has lost 60 of 6,000 documents, which nothing explains",
        "shop.drafts": "has lost the 3 documents it had after the start of web, "
        "which nothing explains",
    }
