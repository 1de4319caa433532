"""The logins that the readers find in a store's own container."""

from contextlib import closing

import pytest
from msgspec.structs import replace

from straybit.engine.state.readers import logins
from straybit.engine.state.readers.access import ServerReader, StoreAccess
from straybit.engine.state.readers.logins import StoreLogin
from straybit.engine.state.readers.mongodb import MongodbReader
from straybit.engine.state.readers.mysql import MysqlReader
from straybit.engine.state.readers.postgres import PostgresReader
from straybit.engine.state.readers.redis import RedisReader
from straybit.engine.state.readers.s3 import S3Reader
from straybit.stores.catalog import facts_for
from straybit.stores.logins import find_logins
from straybit.stores.references import LoginSource
from straybit_faults.about import WholeMessage
from straybit_faults.wire import Direction

READERS = {
    "mongodb": MongodbReader,
    "mysql": MysqlReader,
    "postgres": PostgresReader,
    "redis": RedisReader,
}
FILES = {"/secret": "a&b\r\n", "/redis@1.conf": "requirepass a&b\n"}
APPLICATION = StoreLogin("shop", "its own")


@pytest.fixture(autouse=True)
def _without_a_server(monkeypatch):
    monkeypatch.setattr(ServerReader, "read", lambda _: [])


def source(*command, **environment):
    return LoginSource(environment, command, lambda path: FILES.get(path, ""))


def tried(reader_class, container, *, is_shared=False, requests=()):
    access = StoreAccess(
        name="db",
        reach=pytest.fail,
        requests=requests,
        settings=container,
        logins=[APPLICATION],
        is_shared=is_shared,
    )
    with closing(reader_class(access)) as reader:
        return list(reader.find_logins())


@pytest.mark.parametrize("kind", READERS)
def test_a_variable_in_the_facts_reaches_the_reader(kind, monkeypatch):
    """A new image needs no change to a reader."""
    facts = facts_for(kind)
    extended = replace(facts, logins=(*facts.logins, {"user": "$WHO", "password": "$WORD"}))
    monkeypatch.setattr(logins, "facts_for", {kind: extended}.get)
    assert tried(READERS[kind], source(WHO="ann", WORD="$x"))[0] == StoreLogin("ann", "$x")


@pytest.mark.parametrize(
    ("kind", "container", "first"),
    [
        ("postgres", source(), StoreLogin("postgres")),
        ("postgres", source(POSTGRESQL_USER="ann"), StoreLogin("ann")),
        ("postgres", source(PGPASSWORD_SUPERUSER="x"), StoreLogin("postgres", "x")),
        ("postgres", source(postgres_password__file="/secret"), StoreLogin("postgres", "a&b")),
        ("mysql", source(), APPLICATION),
        ("mysql", source(MYSQL_USER="ann"), StoreLogin("ann")),
        ("mysql", source(MYSQL_USER="ann", MYSQL_ROOT_PASSWORD="x"), StoreLogin("root", "x")),
        ("mongodb", source(), APPLICATION),
        (
            "mongodb",
            source(MONGODB_USERNAME="ann", MONGODB_PASSWORD="x", MONGODB_DATABASE="shop"),
            StoreLogin("ann", "x", source="shop"),
        ),
        ("redis", source(), APPLICATION),
    ],
)
def test_the_first_login(kind, container, first):
    """The order matters, because the first login that works decides which data is read."""
    assert tried(READERS[kind], container)[0] == first


def test_init_and_the_reader_prefer_the_same_login():
    """In Red Hat's image, that is the superuser."""
    container = source(POSTGRESQL_ADMIN_PASSWORD="x", POSTGRESQL_USER="a", POSTGRESQL_PASSWORD="y")
    assert tried(PostgresReader, container)[0] == StoreLogin("postgres", "x")
    superuser = {"password": "$POSTGRESQL_ADMIN_PASSWORD"}
    assert find_logins(facts_for("postgres"), [container], [])[0] == superuser


@pytest.mark.parametrize(
    "container",
    [
        source("redis-server", "--requirepass", "old", "--requirepass", "a&b"),
        source("sh", "-c", "redis-server - <<END\nrequirepass a&b\nEND"),
        source("sh", "-c", "redis-server --requirepass $(cat /secret)"),
        source("sh", "-c", "redis-server ${CONFIG:-/redis@1.conf}"),
        source(REDIS_ARGS="--requirepass a&b"),
    ],
)
def test_the_password_of_redis_is_found(container):
    """It is tried both as a shell would read it, and as it is written."""
    assert StoreLogin(password="a&b") in tried(RedisReader, container)


@pytest.mark.parametrize(
    ("key", "is_shared", "is_tried"),
    [("minioadmin", False, True), ("minioadmin", True, False), ("other", False, False)],
)
def test_s3_keys_come_from_the_facts(key, is_shared, is_tried):
    """They are tried only on the application's own server, and only if it signs with them."""
    identity = f"PUT /files/a?X-Amz-Credential={key}/20260101/us-east-1/s3/aws4_request"
    upload = WholeMessage(direction=Direction.UP, kind="request", identity=identity, data=b"")
    keys = tried(S3Reader, source(), is_shared=is_shared, requests=[upload])
    assert (StoreLogin("minioadmin", "minioadmin") in keys) == is_tried
