"""All resources are released, even if part of the cleanup fails."""

import signal
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from straybit.backends import BackendError
from straybit.backends.containers.engine import EngineError
from straybit.backends.processes.fork_loop import Exited
from straybit.backends.processes.fork_server import ForkServerError
from straybit.backends.processes.processes import Processes
from straybit.backends.signals import interruption
from straybit.targets.reference import clusters as clusters_module
from straybit.targets.reference import on_containers as docker_module
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.clusters import Clusters
from straybit.targets.reference.on_containers import DockerBackend
from straybit.targets.reference.on_processes import ProcessBackend
from straybit_nodes.topology import Topology


class FakeForkServer:
    """A fork server that forks nothing; children named `stubborn` survive every signal."""

    alive = True

    def __init__(self, *_, tidy_fails=False, **__):
        self.tidy_fails = tidy_fails
        self.killed = []
        self.reserved = []
        self.closed = False
        self._children = {}

    def register_cleanup(self, folder):
        if self.tidy_fails:
            raise ForkServerError("the fork server did not answer within 10 s")

    def reserve(self, count):
        self.reserved = list(range(20_000, 20_000 + count))
        return self.reserved

    def release(self, ports, folders):
        self.reserved = [port for port in self.reserved if port not in ports]

    def fork(self, target, *args, errors, on_exit):
        pid = 1_000_000 + len(self._children)
        self._children[pid] = target, on_exit
        return pid

    def signal(self, pid, number):
        name, on_exit = self._children[pid]
        if number is signal.SIGKILL:
            self.killed.append(name)
        if number is not signal.SIGCONT and name != "stubborn":
            on_exit(Exited(pid, 0, float("inf")))

    def close(self):
        self.closed = True


def test_a_process_that_cannot_be_killed_does_not_stop_cleanup(tmp_path):
    """Every process is tried, and the error names the one that is left."""
    fork_server = FakeForkServer()
    processes = Processes(fork_server, tmp_path, grace_s=0.01, gone_s=0.01)
    for name in ("stubborn", "gossip-1", "also-gone"):
        processes.fork(name, name)
    with pytest.raises(BackendError, match=r"^stubborn did not exit within 0.01 s of SIGKILL$"):
        processes.end()
    assert processes.ended("gossip-1")
    assert processes.ended("also-gone")


def test_a_cluster_that_cannot_be_built_leaves_nothing(tmp_path, monkeypatch):
    """When the fork server cannot note the folder, the folder goes,
    and the ports are free again.
    """
    fork_server = FakeForkServer(tidy_fails=True)
    monkeypatch.setattr(
        "straybit.backends.processes.fork_server.ForkServer", lambda *_, **__: fork_server
    )
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with ProcessBackend() as backend, pytest.raises(ForkServerError, match="did not answer"):
        backend.start(Topology.gossip_only(2))
    assert fork_server.reserved == []
    assert list(Path(tmp_path).iterdir()) == []
    assert fork_server.closed


class Broken:
    """A cluster that cannot be closed."""

    def close(self):
        raise BackendError("gossip-1 did not end")


def test_a_backend_stops_its_fork_server_even_if_a_cluster_fails_to_close(monkeypatch):
    """The backend closes its fork server even if a cluster cannot be closed."""
    fork_server = FakeForkServer()
    monkeypatch.setattr(
        "straybit.backends.processes.fork_server.ForkServer", lambda *_, **__: fork_server
    )
    backend = ProcessBackend()
    backend._fork_server.get()
    backend._clusters = [Broken()]
    with pytest.raises(BackendError, match="gossip-1 did not end"):
        backend.close()
    assert fork_server.closed


def test_clusters_close_their_backends_even_if_a_cluster_cannot_be_closed(monkeypatch):
    """The error of the cluster is raised after every backend has been closed."""
    closed = []
    backend = SimpleNamespace(
        launch=lambda _: closing(Broken()), close=lambda: closed.append("backend")
    )
    monkeypatch.setattr(clusters_module, "open_backend", lambda _: closing(backend))
    clusters = Clusters()
    clusters.cluster(("process", None))
    with pytest.raises(BackendError, match="gossip-1 did not end"):
        clusters.close()
    assert closed == ["backend"]


class Services:
    """A cluster's services whose shutdown is interrupted by Ctrl-C repeatedly, or fails."""

    def __init__(self, error=None):
        self.error = error
        self.done = []

    def end(self):
        signal.raise_signal(signal.SIGINT)
        self.done.append("end")

    def clean(self, keep):
        signal.raise_signal(signal.SIGINT)
        if self.error:
            raise self.error
        self.done.append("clean")


def cluster_of(services, tmp_path, run="straybit-1"):
    return ReferenceCluster(
        Spec(topology=Topology.gossip_only(2)),
        tmp_path,
        backend="docker",
        services=services,
        controls={},
        proxy=None,
        run=run,
        endpoints={},
        observers=SimpleNamespace(catch_up=lambda: None),
    )


def test_an_interrupt_comes_when_a_cluster_has_been_taken_down(tmp_path):
    """Repeated Ctrl-C is deferred until the cluster has been stopped and cleaned up."""
    services = Services()
    with pytest.raises(KeyboardInterrupt):
        cluster_of(services, tmp_path).close()
    assert services.done == ["end", "clean"]


def test_an_interrupt_comes_when_every_cluster_has_been_taken_down():
    """KeyboardInterrupt is deferred until the backend has closed all of its clusters."""
    every = [Slow(), Slow()]
    backend = DockerBackend()
    backend._clusters = every
    with pytest.raises(KeyboardInterrupt):
        backend.close()
    assert [cluster.closed for cluster in every] == [True, True]


class Slow:
    """A cluster during whose closing somebody presses Ctrl-C."""

    closed = False

    def close(self):
        signal.raise_signal(signal.SIGINT)
        self.closed = True


@pytest.mark.parametrize(
    ("run", "left"), [("straybit-1", "containers of the run straybit-1"), ("", "processes")]
)
def test_a_cluster_that_could_not_be_taken_down_says_what_is_left(tmp_path, run, left):
    """If cleanup fails during Ctrl-C, the context of the KeyboardInterrupt says what is left."""
    with pytest.raises(KeyboardInterrupt) as caught:
        cluster_of(Services(BackendError("the engine is gone")), tmp_path, run).close()
    assert str(caught.value.__context__) == "the engine is gone"
    assert caught.value.__context__.left == left


class InterruptedGuardian:
    """Ctrl-C comes while it starts containers.

    `closed` counts its cleanups, which raise `error` if there is one.
    """

    def __init__(self, error=None):
        self.error = error
        self.closed = 0

    def do(self, action, *, undo):
        raise KeyboardInterrupt

    def close(self):
        self.closed += 1
        if self.error is not None:
            raise self.error


def start_with(guardian, folder, monkeypatch):
    monkeypatch.setattr(docker_module, "Guardian", lambda: guardian)
    backend = DockerBackend()
    backend._engine = SimpleNamespace(ask=lambda *_: [], close=lambda: None)
    backend.start(Topology.gossip_only(2), folder=folder)


def test_a_start_that_is_interrupted_takes_down_what_it_made(tmp_path, monkeypatch):
    """The containers are gone before KeyboardInterrupt is passed on."""
    guardian = InterruptedGuardian()
    with pytest.raises(KeyboardInterrupt):
        start_with(guardian, tmp_path, monkeypatch)
    assert guardian.closed == 1


def test_an_interrupted_start_that_cannot_be_taken_down_says_what_is_left(tmp_path, monkeypatch):
    """The interrupt is the cause of that error."""
    with pytest.raises(
        BackendError, match="what is left of this run carries the label .*`straybit sweep`"
    ) as caught:
        start_with(
            InterruptedGuardian(EngineError("no Docker engine answers")), tmp_path, monkeypatch
        )
    assert isinstance(interruption(caught.value), KeyboardInterrupt)
