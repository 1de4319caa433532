"""A check proves only what it has shown."""

import pytest
from small_applications import POLICY, REDIS, SERVE, STORE, failure_of, gaps_of, passes, python

from straybit import Kill
from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers import services as services_module

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

READS = {**STORE, "callers": {"worker": {"requests": {"db": ["read"]}}}}
HEALTHCHECK = {
    "test": ["CMD", "python", "-c", "import redis; redis.Redis('db').get('jobs')"],
    "interval": "2s",
}
POLLER = """
import socket, time
def connect():
    return socket.create_connection(("db", 6379), 2)
def poll(db):
    db.sendall(b"*2\\r\\n$$3\\r\\nGET\\r\\n$$4\\r\\njobs\\r\\n")
    assert db.recv(99)
"""
GIVES_UP = f"""{POLLER}
db = connect()
while not time.sleep(0.2):
    try:
        poll(db)
    except (OSError, AssertionError):
        try:
            db = connect()
        except OSError:
            print("giving up")
            time.sleep(999)
"""


def test_a_healthcheck_does_not_stand_in_for_its_worker(start):
    """Both send the same request, but the check has a connection of its own."""
    worker = python(GIVES_UP, healthcheck=HEALTHCHECK, depends_on=["db"], **POLICY)
    cluster = start({"db": REDIS, "worker": worker}, READS, volumes=["data"], budget_s=5)
    message = failure_of(cluster, Kill("db"))
    assert "no successful `read` request to db; only those of its `healthcheck` succeed" in message
    assert "Since the fault, worker has logged:\n  giving up" in message


def test_a_description_may_rely_on_a_healthcheck(start):
    """Version 0.9 has drafted that. It passes, and the run says what that is worth."""
    worker = python("import signal; signal.pause()", healthcheck=HEALTHCHECK, depends_on=["db"])
    cluster = start({"db": REDIS, "worker": worker}, READS, volumes=["data"])
    passes(cluster, Kill("db"))
    assert "only its `healthcheck` sends `read` requests to db" in gaps_of(cluster)


def test_the_reads_at_a_start_are_not_those_of_a_page(start, monkeypatch):
    """That is a mistake in the description, so no test may blame the application."""
    monkeypatch.setattr(services_module.ComposeServices, "start_timeout_s", 10.0)
    source = f"""
import redis, threading, time
def warm_up():
    for _ in range(20):
        time.sleep(0.2)
        redis.Redis("db").get("settings")
threading.Thread(target=warm_up).start()
answer = lambda _: redis.Redis("db").ping()
{SERVE}"""
    callers = {"web": {"get": "8000/", "requests": {"db": ["read"]}}}
    services = {"db": REDIS, "web": python(source, depends_on=["db"])}
    with pytest.raises(TargetError, match=r"Without any fault.*only `any` requests succeed"):
        start(services, {**STORE, "callers": callers}, volumes=["data"])


def test_a_trial_does_not_inherit_the_delay_between_restarts(start):
    """The engine doubles that with each exit, and would soon make this worker late."""
    worker = python(f"{POLLER}\ndb = connect()\nwhile not time.sleep(0.2): poll(db)", **POLICY)
    cluster = start({"db": REDIS, "worker": worker}, READS, volumes=["data"], budget_s=8)
    for _ in range(5):
        passes(cluster, Kill("db"))
