"""Operations, calls and transactions, with real servers and their usual clients."""

import asyncio
from contextlib import closing

import brokers
import pytest
import servers

from straybit.apps.disrupt.faults import CallFault, toxic_for
from straybit.apps.disrupt.sites import BackgroundTraffic, sites_in
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.run_index import index_of, is_rolled_back

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(300)]


@pytest.fixture
def links():
    with closing(ProxyProcess()) as proxy:
        yield ProxyLinks(proxy.address)


def calls_of(run):
    """Return the operation and the status of each call that is no set-up."""
    return [
        f"{call.operation.kind} {call.status.name.lower()}"
        for connection in index_of(run).connections()
        for call in connection.calls
        if call.operation.kind != "setup" and (call.requests or call.operation.kind == "deliver")
    ]


def undone_writes(run):
    """Return for each write whether it was rolled back."""
    steps = sites_in(run, BackgroundTraffic(()))
    writes = [step for step in steps if step.operation.kind == "write"]
    return [is_rolled_back(step.requests[0], run) for step in writes]


def test_postgres(links):
    """A prepared call of a function may write, and is executed although its reply is lost."""
    import psycopg

    with servers.postgres() as server:
        url = "postgresql://tester@{}:{}/postgres?sslmode=disable".format(*links.through(*server))
        with closing(psycopg.connect(url, autocommit=True)) as db:
            db.execute("CREATE TABLE sale (cents int UNIQUE)")
            body = "INSERT INTO sale VALUES ($1)"
            db.execute(f"CREATE FUNCTION charge(int) RETURNS void LANGUAGE sql AS '{body}'")
            db.execute("SELECT charge(%s)", [1], prepare=True)
            links.exchange(0)
            db.execute("SELECT charge(%s)", [2], prepare=True)
            db.execute("SELECT count(*) FROM sale WHERE cents > %s", [1], prepare=True)
            db.execute("INSERT INTO sale VALUES (3)")
            db.execute("BEGIN")
            db.execute("INSERT INTO sale VALUES (4)")
            with pytest.raises(psycopg.IntegrityError):
                db.execute("INSERT INTO sale VALUES (4)")
            db.execute("COMMIT")
            run = links.exchange(0).messages

            charge = sites_in(run, BackgroundTraffic(()))[0]
            toxic = toxic_for(CallFault.REPLY_LOST, charge, run, ())
            links.server.add_toxic(
                charge.key.link, toxic.kind, toxic.attributes, stream="downstream"
            )
            with pytest.raises(psycopg.OperationalError):
                db.execute("SELECT charge(%s)", [5], prepare=True)
        with psycopg.connect(url) as db:
            assert db.execute("TABLE sale ORDER BY 1").fetchall() == [(1,), (2,), (3,), (5,)]

    assert calls_of(run) == [
        *("unknown success", "read success", "write success"),
        *("begin success", "write success", "write error", "commit success"),
    ]
    assert undone_writes(run) == [False, True, True]


def test_mariadb(links):
    """The status flags show a transaction that no BEGIN has opened."""
    import pymysql

    with servers.mariadb() as server:
        host, port = links.through(*server)
        options = {"user": "root", "database": "shop", "autocommit": True, "ssl_disabled": True}
        with pymysql.connect(host=host, port=port, **options) as db:
            db.query("CREATE TABLE sale (cents INT) ENGINE=InnoDB")
            db.query("INSERT INTO sale VALUES (1)")
            db.rollback()
            db.autocommit(value=False)
            for end in (db.rollback, db.commit):
                db.query("INSERT INTO sale VALUES (2)")
                assert db.query("SELECT * FROM sale") == 2
                end()
            run = links.exchange(0).messages

    assert undone_writes(run) == [False, True, False]
    assert sites_in(run, BackgroundTraffic(()))[-1].key.after == "INSERT INTO sale"


def test_mongodb(links):
    """An aggregation is a write if it stores its result."""
    import pymongo

    with brokers.mongodb() as server:
        with pymongo.MongoClient(*links.through(*server), directConnection=True) as client:
            sales = client.shop.sales
            sales.insert_one({"_id": 1})
            with pytest.raises(pymongo.errors.DuplicateKeyError):
                sales.insert_one({"_id": 1})
            sales.count_documents({})
            sales.aggregate([{"$merge": {"into": "copy"}}])
        run = links.exchange(0).messages

    assert calls_of(run) == ["write success", "write error", "read success", "write success"]


@pytest.mark.filterwarnings("ignore:BlockingConnection:DeprecationWarning")
def test_rabbitmq(links):
    """A publication has its confirmation, and an empty queue delivers nothing."""
    import pika

    with brokers.rabbitmq() as server:
        with pika.BlockingConnection(pika.ConnectionParameters(*links.through(*server))) as client:
            channel = client.channel()
            channel.queue_declare("jobs", durable=True)
            channel.confirm_delivery()
            channel.basic_get("jobs")
            channel.basic_publish("", "jobs", b"7")
            channel.basic_reject(next(channel.consume("jobs"))[0].delivery_tag, requeue=False)
        run = links.exchange(0).messages

    expected = ["fetch empty", "publish success", "deliver success", "acknowledge missing"]
    assert calls_of(run) == expected


def test_nats(links):
    """JetStream's confirmation is a delivery, and so is the job."""
    import nats

    async def talk(host, port):
        client = await nats.connect(f"nats://{host}:{port}")
        stream = client.jetstream(timeout=60)
        await stream.add_stream(name="jobs", subjects=["jobs"])
        await stream.publish("jobs", b"7")
        subscription = await stream.subscribe("jobs")
        await (await subscription.next_msg(60)).ack()
        await client.drain()

    with brokers.nats() as server:
        asyncio.run(talk(*links.through(*server)))
        run = links.exchange(0).messages

    expected = ["publish missing", "deliver success", "deliver success", "acknowledge missing"]
    assert calls_of(run) == expected


def test_memcached(links):
    """The reply to a retrieval includes the values of all its keys."""
    from pymemcache import Client

    with brokers.memcached() as server, closing(Client(links.through(*server))) as client:
        client.set("b", "7", noreply=True)
        client.get_many(["a", "b"])
        run = links.exchange(0).messages

    assert calls_of(run) == ["write missing", "read success"]
    (step,) = sites_in(run[1:], BackgroundTraffic(()))
    assert [reply.identity for reply in step.replies] == ["get b", "get a"]
