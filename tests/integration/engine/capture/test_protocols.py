"""Wires with real servers and their usual clients: what is seen, and what one flipped bit does."""

from __future__ import annotations

import asyncio
import json
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import brokers
import pytest
import servers

from straybit.apps.scan.pytest.fixture import OwnLink
from straybit.backends.clock import LIVE
from straybit.engine.capture.candidates import data_in
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.replies import error_in

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(300)]


class Watched(OwnLink):
    """A link that also reports what it carried and what was flipped."""

    def __init__(self, links: ProxyLinks, url: str) -> None:
        self.flipped: list[str] = []
        self._began = time.monotonic()
        super().__init__(links, url, self.flipped, wire=None, seed=1)

    def messages(self) -> list[CapturedMessage]:
        """Everything since the link was made. No flip is allowed before."""
        return [*self._links.exchange(self._began).messages]


@pytest.fixture(scope="module")
def links() -> Iterator[ProxyLinks]:
    """One proxy for all."""
    with closing(ProxyProcess()) as proxy:
        yield ProxyLinks(proxy.address)


def names(messages: list[CapturedMessage]) -> set[str]:
    """The identities of all messages that do not set up a connection."""
    return {one.identity for one in messages if not is_setup(one)}


def errors(messages: list[CapturedMessage]) -> list[str]:
    """The codes of all errors."""
    return [code for one in messages if not is_setup(one) and (code := error_in(one))]


def values(messages: list[CapturedMessage]) -> set[str]:
    """The names of everything that a check would flip."""
    return {value.name for one in messages if not is_setup(one) for value in data_in(one)}


# -- PostgreSQL ------------------------------------------------------------------------------------


def test_a_subscriber_stores_another_balance(links):
    """One flip in an INSERT during logical replication gives the subscriber a different row."""
    import psycopg

    with servers.postgres() as (host, port):
        link = Watched(links, f"postgresql://{host}:{port}")
        options = {"host": host, "port": port, "user": "tester", "autocommit": True}
        with psycopg.connect(dbname="postgres", **options) as shop:
            shop.execute("CREATE DATABASE copy")
            with psycopg.connect(dbname="copy", **options) as copy:
                for side in (shop, copy):
                    side.execute(
                        "CREATE TABLE account (id int PRIMARY KEY, owner text, balance numeric)"
                    )
                shop.execute("CREATE PUBLICATION shop FOR TABLE account")
                shop.execute("SELECT pg_create_logical_replication_slot('copy', 'pgoutput')")
                where = f"host={link.host} port={link.port} user=tester dbname=postgres"
                copy.execute(
                    f"CREATE SUBSCRIPTION copy CONNECTION '{where}' PUBLICATION shop "
                    "WITH (create_slot = false, copy_data = false)"
                )

                def stored(statement: str) -> list[tuple]:
                    shop.execute(statement)
                    end = shop.execute("SELECT pg_current_wal_lsn()").fetchone()
                    done = "SELECT 1 FROM pg_stat_replication WHERE replay_lsn >= %s"
                    assert LIVE.wait_until(lambda: shop.execute(done, end).fetchone(), 30)
                    return copy.execute("SELECT owner, balance::text FROM account").fetchall()

                insert = "INSERT INTO account VALUES (7, 'ann', 19.99)"
                assert stored(insert) == [("ann", "19.99")]
                assert stored("DELETE FROM account") == []
                seen = [one for one in link.messages() if one.kind == "copy_data"]
                aim = {"message": "copy_data", "field": "column.balance", "bit": 1, "reply": True}
                with link.flip("INSERT INTO public.account", **aim):
                    assert stored(insert) == [("ann", "39.99")]
                copy.execute("ALTER SUBSCRIPTION copy DISABLE")
    changes = {f"{verb} public.account" for verb in ("RELATION", "INSERT INTO", "DELETE FROM")}
    assert names(seen) == {"BEGIN", *changes, "COMMIT"}
    assert values(seen) == {"id", "owner", "balance", "old.id"}
    assert link.flipped[0].endswith("19.99 -> 39.99")


# -- MySQL -----------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def mariadb() -> Iterator[str]:
    """A server with one account."""
    with servers.mariadb() as (host, port):
        url = f"mysql://{host}:{port}"
        with sql(host, port) as run:
            run(
                "CREATE TABLE account (id INT PRIMARY KEY, owner VARCHAR(20), balance DECIMAL(9,2))"
            )
            run("INSERT INTO account VALUES (8, 'ann', 19.99), (9, 'bob', 19.99)")
        yield url


@contextmanager
def sql(host: str, port: int) -> Iterator[Callable[..., tuple]]:
    """Runs statements with PyMySQL."""
    import pymysql

    options = {"user": "root", "database": "shop", "autocommit": True, "ssl_disabled": True}
    with (
        closing(pymysql.connect(host=host, port=port, **options)) as connection,
        connection.cursor() as cursor,
    ):

        def run(statement: str, *params: object) -> tuple:
            cursor.execute(statement, params or None)
            return cursor.fetchall()

        yield run


def test_mysql_with_pymysql(links, mariadb):
    """A statement names its whole answer, and errors have their SQLSTATE."""
    import pymysql

    link = Watched(links, mariadb)
    with sql(link.host, link.port) as run:
        assert run("SELECT `owner`, `balance` FROM `account` WHERE id = %s", 8)
        run("UPDATE account SET balance = 19.99 WHERE id = %s", 8)
        with pytest.raises(pymysql.err.ProgrammingError):
            run("SELECT * FROM nothing")
    seen = link.messages()
    assert {one.wire for one in seen} == {"mysql"}
    assert names(seen) == {"SELECT ... FROM account", "UPDATE account", "SELECT ... FROM nothing"}
    assert errors(seen) == ["42S02"]
    assert values(seen) == {"id", "owner", "balance"}
    login = next(one for one in seen if one.kind == "login")
    assert is_setup(login)


def test_a_flip_changes_another_account(links, mariadb):
    """A flip in an UPDATE changes the wrong row without an error."""
    link = Watched(links, mariadb)
    statement = "UPDATE account SET balance = 1.00 WHERE id = 8"
    with sql(link.host, link.port) as run:
        with link.flip("UPDATE account", field="sql", bit=8 * (len(statement) - 1)):
            run(statement)
        with link.flip("SELECT ... FROM account", field="column.balance", bit=1, reply=True):
            assert str(run("SELECT id, balance FROM account WHERE id = 8")[0][1]) == "39.99"
        assert str(run("SELECT balance FROM account WHERE id = 9")[0][0]) == "1.00"
        run("UPDATE account SET balance = 19.99 WHERE id = 9")
    assert link.flipped[0].endswith(": 8 -> 9")
    assert link.flipped[1].endswith("19.99 -> 39.99")


def test_mysql_with_the_client_in_c(links, mariadb):
    """MariaDB's C client is understood, including extra column details and multiple results."""
    link = Watched(links, mariadb)
    command = [
        servers.program("mariadb", "mariadb-client"),
        f"-h{link.host}",
        f"-P{link.port}",
        "-uroot",
        "-Dshop",
    ]
    both = "SELECT owner FROM account; SELECT balance FROM account WHERE id = 8"
    done = subprocess.run([*command, "-e", both], capture_output=True, text=True, check=True)
    assert "19.99" in done.stdout
    assert {"owner", "balance"} <= values(link.messages())


# -- AMQP ------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def rabbitmq() -> Iterator[str]:
    """A server."""
    with brokers.rabbitmq() as (host, port):
        yield f"amqp://{host}:{port}"


ORDER = json.dumps({"price": 19.99}).encode()


@pytest.mark.filterwarnings("ignore:BlockingConnection:DeprecationWarning")
def test_amqp_with_pika(links, rabbitmq):
    """A message has the same name when it is sent and when it arrives;
    what the server closes is an error.
    """
    import pika

    link = Watched(links, rabbitmq)
    with pika.BlockingConnection(pika.ConnectionParameters(link.host, link.port)) as connection:
        channel = connection.channel()
        channel.queue_declare("orders")
        channel.basic_publish("", "orders", ORDER, pika.BasicProperties(headers={"tax": 3.8}))
        assert channel.basic_get("orders", auto_ack=True)[2] == ORDER
        with pytest.raises(pika.exceptions.ChannelClosedByBroker):
            connection.channel().queue_bind("nothing", "amq.topic")
    seen = link.messages()
    assert {"declare orders", "publish orders", "get orders", "bind nothing"} <= names(seen)
    assert {"price", "headers.tax", "routing_key"} <= values(seen)
    assert errors(seen) == ["404"]


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_a_price_in_a_queue(links, rabbitmq):
    """Kombu sends and receives another price than the shop wrote."""
    import kombu

    link = Watched(links, rabbitmq)
    with kombu.Connection(link.url) as connection, connection.SimpleQueue("prices") as queue:
        with link.flip(
            "publish prices prices", message="body", field="body", bit=8 * ORDER.index(b"1") + 1
        ):
            queue.put({"price": 19.99})
        message = queue.get(timeout=5)
        message.ack()
    assert message.payload == {"price": 39.99}
    assert link.flipped[0].endswith("19.99 -> 39.99")


# -- MongoDB ---------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def mongodb() -> Iterator[str]:
    """A server."""
    with brokers.mongodb() as (host, port):
        yield f"mongodb://{host}:{port}"


def test_mongodb_with_pymongo(links, mongodb):
    """Documents are read by the names of their members,
    and an error may hide in a reply that is `ok`.
    """
    import pymongo

    link = Watched(links, mongodb)
    with pymongo.MongoClient(link.host, link.port, directConnection=True) as client:
        orders = client.shop.orders
        orders.insert_one({"_id": 8, "price": 19.99})
        with pytest.raises(pymongo.errors.DuplicateKeyError):
            orders.insert_one({"_id": 8, "price": 19.99})
        assert orders.find_one({"_id": 8})["price"] == 19.99
    seen = link.messages()
    assert names(seen) == {"insert shop.orders", "find shop.orders"}
    assert {"price", "_id"} <= values(seen)
    assert errors(seen) == ["11000"]


def test_a_double_is_reported_as_a_number(links, mongodb):
    """The price is stored wrongly, and the receipt says how."""
    import pymongo

    link = Watched(links, mongodb)
    with pymongo.MongoClient(link.host, link.port, directConnection=True) as client:
        with link.flip("insert shop.prices", field="documents.0.price", bit=50):
            client.shop.prices.insert_one({"_id": 7, "price": 19.99})
        assert client.shop.prices.find_one({"_id": 7})["price"] == 23.99
    assert link.flipped[0].endswith("19.99 -> 23.99")


# -- gRPC ------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def shop() -> Iterator[str]:
    """A gRPC server that returns each order, or refuses it."""
    import grpc

    class Orders(grpc.GenericRpcHandler):
        def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
            def refuse(_: bytes, context: grpc.ServicerContext) -> None:
                context.abort(grpc.StatusCode.OUT_OF_RANGE, "too many")

            answer = refuse if details.method.endswith("Refuse") else lambda order, _: order
            return grpc.unary_unary_rpc_method_handler(answer)

    server = grpc.server(ThreadPoolExecutor(2), handlers=[Orders()])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield f"grpc://127.0.0.1:{port}"
    server.stop(None).wait()


PRICE = b"\x19" + struct.pack("<d", 19.99)


def test_grpc(links, shop):
    """Calls have their paths, and the second error is found although it has no bytes."""
    import grpc

    link = Watched(links, shop)
    with grpc.insecure_channel(f"{link.host}:{link.port}") as channel:
        assert channel.unary_unary("/shop.Orders/Place")(PRICE) == PRICE
        for _ in range(2):
            with pytest.raises(grpc.RpcError):
                channel.unary_unary("/shop.Orders/Refuse")(PRICE)
    seen = link.messages()
    assert names(seen) == {"/shop.Orders/Place", "/shop.Orders/Refuse"}
    assert values(seen) == {"field.3"}
    assert errors(seen) == ["grpc-status 11"] * 2


def test_a_price_in_a_call(links, shop):
    """A gRPC call with a flipped price succeeds and returns the wrong price."""
    import grpc

    link = Watched(links, shop)
    with grpc.insecure_channel(f"{link.host}:{link.port}") as channel:
        with link.flip("/shop.Orders/Place", field="field.3", bit=50):
            answer = channel.unary_unary("/shop.Orders/Place")(PRICE)
    assert struct.unpack("<d", answer[1:]) == (23.99,)
    assert link.flipped[0].endswith("19.99 -> 23.99")


def test_the_client_in_python(links, shop):
    """Grpclib compresses text in headers, and ends its request in another frame."""
    from grpclib.client import Channel, UnaryUnaryMethod
    from grpclib.encoding.base import CodecBase

    class Raw(CodecBase):
        __content_subtype__ = "proto"

        def encode(self, message: bytes, _: object) -> bytes:
            return message

        def decode(self, data: bytes, _: object) -> bytes:
            return data

    async def ask(host: str, port: int) -> bytes:
        async with Channel(host, port, codec=Raw()) as channel:
            return await UnaryUnaryMethod(channel, "/shop.Orders/Place", bytes, bytes)(PRICE)

    link = Watched(links, shop)
    with link.flip("/shop.Orders/Place", field="field.3", bit=50):
        assert struct.unpack("<d", asyncio.run(ask(link.host, link.port))[1:]) == (23.99,)


# -- memcached and NATS ----------------------------------------------------------------------------


def test_memcached_with_pymemcache(links):
    """A damaged key in a reply is an error of the client, a damaged value is not."""
    from pymemcache.client.base import Client

    with brokers.memcached() as (host, port):
        link = Watched(links, f"memcached://{host}:{port}")
        with closing(Client((link.host, link.port))) as client:
            client.set("order:7", b"19.99")
            assert client.get("order:7") == b"19.99"
            seen = link.messages()
            with link.flip("set order:*", field="value", bit=1):
                client.set("order:7", b"19.99", noreply=False)
            assert client.get("order:7") == b"39.99"
    assert names(seen) == {"set order:7", "get order:7"}
    assert {"key", "value"} <= values(seen)
    assert link.flipped[0].endswith("19.99 -> 39.99")


def test_nats_with_its_client(links):
    """The server speaks first; an answer has the name of its request."""
    import nats

    async def talk(link: Watched) -> tuple[set[str], bytes]:
        client = await nats.connect(link.url)

        async def answer(message: nats.aio.msg.Msg) -> None:
            await message.respond(b"19.99")

        await client.subscribe("price", cb=answer)
        assert (await client.request("price", b"apple")).data == b"19.99"
        seen = names(link.messages())
        with link.flip("publish reply to price", field="payload", bit=1):
            wrong = (await client.request("price", b"apple")).data
        await client.close()
        return seen, wrong

    with brokers.nats() as (host, port):
        link = Watched(links, f"nats://{host}:{port}")
        seen, wrong = asyncio.run(talk(link))
    assert seen == {
        f"{what} {name}" for what in ("publish", "delivery") for name in ("price", "reply to price")
    }
    assert wrong == b"39.99"
    assert link.flipped[0].endswith("19.99 -> 39.99")
