"""List what a restore of MongoDB must bring back beside documents."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from functools import partial
from typing import Any

from pymongo import MongoClient

from straybit.stores.mongodb.survey import list_databases
from straybit.stores.own_data.objects import Inventory, StoreObject
from straybit.stores.surveyor import MAX_DATABASES

_Client = MongoClient[Any]
_Request = Callable[[], AbstractContextManager[_Client]]
_Listing = Callable[[_Client], Iterator[StoreObject]]


def list_objects(request: _Request) -> Inventory:
    """`request` lends a client, and translates its errors."""

    def read(listing: _Listing) -> list[tuple[StoreObject, float]]:
        with request() as client:
            return [(one, 0) for one in listing(client)]

    inventory = Inventory()
    for kind, listing in _LISTINGS.items():
        inventory.add(kind, partial(read, listing))
    return inventory


def _collections(client: _Client, type_: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    for database in list_databases(client)[:MAX_DATABASES]:
        for collection in client[database].list_collections(filter={"type": type_}):
            if not collection["name"].startswith("system."):
                yield database, collection


def _indexes(client: _Client) -> Iterator[StoreObject]:
    for database, collection in _collections(client, "collection"):
        dataset = f"{database}.{collection['name']}"
        for index in client[database][collection["name"]].list_indexes():
            yield StoreObject("index", f"{dataset}.{index['name']}", dataset)


def _validators(client: _Client) -> Iterator[StoreObject]:
    for database, collection in _collections(client, "collection"):
        if collection["options"].get("validator"):
            dataset = f"{database}.{collection['name']}"
            yield StoreObject("validator", dataset, dataset)


def _of_type(kind: str, type_: str, client: _Client) -> Iterator[StoreObject]:
    for database, collection in _collections(client, type_):
        yield StoreObject(kind, f"{database}.{collection['name']}")


def _users(client: _Client) -> Iterator[StoreObject]:
    for user in client.admin.command("usersInfo", {"forAllDBs": True})["users"]:
        yield StoreObject("user", user["_id"], role=user["user"])


def _grants(client: _Client) -> Iterator[StoreObject]:
    for user in client.admin.command("usersInfo", {"forAllDBs": True})["users"]:
        for role in user["roles"]:
            name = f"{role['db']} to {user['_id']} ({role['role']})"
            yield StoreObject("grant", name, role=user["user"])


_LISTINGS: dict[str, _Listing] = {
    "user": _users,
    "grant": _grants,
    "index": _indexes,
    "validator": _validators,
    "view": partial(_of_type, "view", "view"),
    "time series": partial(_of_type, "time series", "timeseries"),
}
