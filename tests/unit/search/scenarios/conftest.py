"""A run whose cluster is a topology, and whose clients talk to a dictionary."""

import pytest

from straybit.backends.clock import LIVE
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.workload import s3_clients
from straybit.chaos.workload.s3_clients import MODES, Reply
from straybit.journal.file import Journal
from straybit.search.scenarios.run import Run
from straybit_nodes.topology import Topology


class World:
    """State shared by all fake clients:
    objects, the calls made, and scripted replies that precede the real one.
    """

    def __init__(self):
        self.objects = {}
        self.calls = []
        self.scripted = {}
        self.closed = []

    def say(self, key, *replies):
        """The next calls about `key` get these replies."""
        self.scripted[key] = list(replies)

    def answer(self, endpoint, call, bucket, key, true):
        """The scripted reply, or the true one."""
        self.calls.append((call, endpoint, bucket, key))
        return self.scripted[key].pop(0) if self.scripted.get(key) else true()


class FakeCluster:
    """A cluster that was never started."""

    def __init__(self):
        self.topology = Topology()
        self.clock = LIVE
        self.spec = type("Spec", (), {"seed": 3})()
        self.defences = frozenset()
        self.system = None

    def endpoint(self, balancer):
        return f"http://{balancer}"

    def harness_client(self, balancer, mode=MODES["today-default"]):
        return s3_clients.S3(
            self.endpoint(balancer), mode, deadline_s=1.0, keys=("", ""), answer=None
        )

    def watch_host(self):
        return self.clock.watch_host(0.3)

    def control(self, name):
        return name

    def keep(self, name, make):
        return make()


@pytest.fixture
def world(monkeypatch):
    """Clients of runs and of trials' traffic keep their objects here."""
    world = World()

    class FakeS3:
        def __init__(self, endpoint, mode=None, deadline_s=1.0, keys=("", ""), answer=None):
            self.endpoint = endpoint

        def create_bucket(self, bucket):
            return world.answer(self.endpoint, "bucket", bucket, "", lambda: Reply(True))

        def put(self, bucket, key, body):
            def true():
                world.objects[key] = body
                return Reply(True)

            return world.answer(self.endpoint, "put", bucket, key, true)

        def get(self, bucket, key):
            def true():
                known = key in world.objects
                return (
                    Reply(True, body=world.objects[key])
                    if known
                    else Reply(False, 404, "NoSuchKey")
                )

            return world.answer(self.endpoint, "get", bucket, key, true)

        def close(self):
            world.closed.append(self.endpoint)

    monkeypatch.setattr(s3_clients, "S3", FakeS3)
    return world


@pytest.fixture
def cluster():
    """The default topology, without running services."""
    return FakeCluster()


@pytest.fixture
def run(world, cluster, tmp_path):
    """A run on that cluster; `told` has its records, and `said` has its messages to the user."""
    said = []
    with Journal(tmp_path / "journal.ndjson") as journal:
        run = Run(cluster, journal, seed=3, budgets=budgets_with(), progress=said.append)
        run.told, run.said = [], said
        journal.write = run.told.append
        yield run
        run.close()
