"""The reader of MongoDB, on a real server that needs a login."""

import brokers
import pytest
from bson import Decimal128, Int64
from pymongo import MongoClient
from store_readers import changed, reading

from straybit.engine.state.readers import mongodb
from straybit.engine.state.readers.logins import StoreLogin
from straybit.engine.state.readers.mongodb import MongodbReader
from straybit.engine.state.rows import StoreError

pytestmark = pytest.mark.fetched

PASSWORD = "only for this test"
ROOT = {
    "MONGO_INITDB_ROOT_USERNAME": "boss",
    "MONGO_INITDB_ROOT_PASSWORD_FILE": "/run/secrets/password",
}


@pytest.fixture(scope="module")
def client():
    with brokers.mongodb("--auth") as address:
        with MongoClient(*address) as first:
            first.admin.command("createUser", "boss", pwd=PASSWORD, roles=["root"])
        with MongoClient(*address, username="boss", password=PASSWORD) as client:
            client.shop.command("createUser", "clerk", pwd=PASSWORD, roles=["read"])
            yield client


@pytest.fixture(params=["root", "clerk"])
def reader(request, client, monkeypatch):
    monkeypatch.setattr(mongodb, "CHUNK_DOCUMENTS", 2)
    client.drop_database("shop")
    client.shop.stock.insert_many({"_id": number, "n": 1.25} for number in range(5))
    login, environment = StoreLogin("clerk", PASSWORD, "shop"), None
    if request.param == "root":
        login, environment = StoreLogin(database="shop"), ROOT
    with reading(MongodbReader, client.address, login, environment=environment) as reader:
        yield reader


def test_a_document_is_a_row(reader, client):
    """A document of a new collection has dotted columns and plain numbers."""
    order = {
        "_id": "a",
        "to": {"tags": ["x"]},
        "n": Int64(7),
        "sum": Decimal128("9.90"),
        "ok": True,
    }
    client.shop.orders.insert_one(order)
    cells = {"_id": "a", "to.tags": '["x"]', "to.tags.length": "1"}
    cells |= {"n": "7", "sum": "9.90", "ok": "true"}
    assert changed(reader) == [("orders", "a", None, cells)]
    client.shop.orders.drop()
    assert changed(reader) == [("orders", "a", cells, None)]


def test_no_write_to_a_large_collection_is_missed(reader, client):
    """Every kind of write ends the skipping of a collection."""
    stock = client.shop.stock
    first, add = {"_id": 0}, {"$inc": {"n": 0.25}}
    raise_first = [{"$match": first}, {"$set": {"n": {"$add": ["$n", 0.25]}}}]
    bulk = {"ops": [{"update": 0, "filter": first, "updateMods": add}]}
    writes = [
        lambda: stock.update_one(first, add),
        lambda: stock.find_one_and_update(first, add),
        lambda: stock.aggregate([*raise_first, {"$merge": "stock"}]),
        lambda: client.admin.command("bulkWrite", 1, **bulk, nsInfo=[{"ns": "shop.stock"}]),
        lambda: stock.delete_one(first),
        lambda: stock.insert_one(first),
        lambda: stock.aggregate([{"$match": {"n": 1.25}}, {"$out": "stock"}]),
    ]
    for number, write in enumerate(writes):
        assert changed(reader) == []
        write()
        assert [change.key for change in reader.changes()] == ["0"], number


def test_a_store_without_a_login_is_not_empty(client):
    """The error names the store and the variables."""
    with pytest.raises(StoreError, match=r"db cannot be read: .*Set MONGO_INITDB_ROOT_USERNAME"):
        reading(MongodbReader, client.address, environment={})
