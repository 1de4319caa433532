"""What goes wrong with engines and images:
one clear line, exit 2, and nothing is left of what was started.
"""

import contextlib
import secrets
import socket
import threading
from importlib.metadata import version
from pathlib import Path

import pytest

from straybit import BitFlip
from straybit.backends import BackendError
from straybit.backends.containers.images import images
from straybit.outcome import Outcome
from straybit.targets.reference.on_containers import DockerBackend
from straybit_nodes.topology import Topology

pytestmark = pytest.mark.docker

GOSSIP = Topology.gossip_only(2)


class Forwarder:
    """A socket that forwards to the engine until it is cut,
    which looks like an engine that died.
    """

    def __init__(self, path, target):
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(path))
        self.listener.listen(64)
        self.target = target
        self.sockets = []
        self.threads = []
        self._begin(self._accept)

    def _begin(self, work, *args):
        self.threads.append(threading.Thread(target=work, args=args, daemon=True))
        self.threads[-1].start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                here, _ = self.listener.accept()
                there = socket.socket(socket.AF_UNIX)
                there.connect(self.target)
                self.sockets += [here, there]
                for ends in ((here, there), (there, here)):
                    self._begin(self._copy, *ends)

    def _copy(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def cut(self):
        """Stop forwarding, as if the engine were gone."""
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for end in self.sockets:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        for thread in self.threads:
            thread.join(5)
        for end in self.sockets:
            end.close()


@pytest.fixture
def image(engine):
    """Makes an image with given instructions on top of ours, and removes it afterwards."""
    import io

    made = []

    def make(name, *lines):
        ours = images()["STRAYBIT_IMAGE"]
        file = io.BytesIO("\n".join([f"FROM {ours}", *lines]).encode())
        for _ in engine.api.build(fileobj=file, tag=name, rm=True, decode=True):
            pass
        made.append(name)
        return name

    yield make
    for name in made:
        engine.api.remove_image(name, force=True)


@pytest.mark.alone  # it compares all runs of the engine
def test_an_image_that_is_missing_is_named(straybit, things):
    """A missing image gives exit code 2 and a line that names it and says how to build it."""
    before = things()
    ran = straybit(
        "run", "july-2008", "--backend", "docker", env={"STRAYBIT_IMAGE": "straybit:none"}
    )
    assert ran.returncode == 2
    assert "there is no image straybit:none: make it with `straybit image`" in " ".join(
        (ran.stdout + ran.stderr).split()
    )
    assert things() == before


def test_an_image_of_another_version_is_refused(straybit, image):
    """An image of another version, whose nodes would be a different system,
    is refused with both versions.
    """
    name = image("straybit-test:old", "LABEL straybit.version=0.0.9")
    ran = straybit("run", "july-2008", "--backend", "docker", env={"STRAYBIT_IMAGE": name})
    assert ran.returncode == 2
    assert f"the image {name} holds 0.0.9, and this is straybit" in " ".join(
        (ran.stdout + ran.stderr).split()
    )


def test_a_container_that_never_gets_ready_is_reported_with_its_last_words(
    image, monkeypatch, things
):
    """The error for a container that is not ready in time quotes its last output,
    and everything is removed.
    """
    name = image(
        "straybit-test:mute", 'ENTRYPOINT ["sh", "-c", "echo I would rather not; exec sleep 60"]'
    )
    monkeypatch.setenv("STRAYBIT_IMAGE", name)
    before = things(own=True)
    with DockerBackend() as backend:
        backend.start_s = 5.0  # also for the proxy, which does start
        with pytest.raises(BackendError, match=r"(?s)was not ready within 5 s.*rather not"):
            backend.start(GOSSIP)
    assert things(own=True) == before


def test_a_container_that_ends_at_once_is_reported_with_its_last_words(image, monkeypatch, things):
    """The error for a container that exits at once quotes its last output,
    and everything is removed.
    """
    name = image("straybit-test:dead", 'ENTRYPOINT ["sh", "-c", "echo no heart to go on; exit 3"]')
    monkeypatch.setenv("STRAYBIT_IMAGE", name)
    before = things(own=True)
    with (
        DockerBackend() as backend,
        pytest.raises(BackendError, match=r"(?s)(exited with status 3|publish).*no heart to go on"),
    ):
        backend.start(GOSSIP)
    assert things(own=True) == before


@pytest.mark.alone  # a sweep would hide what other tests' killed runs leave
def test_an_engine_that_dies_makes_the_trial_invalid(
    tmp_path, monkeypatch, engine, things, straybit
):
    """If the engine dies in mid-run, the trial is INVALID, the error says how to clean up,
    and sweep does so.
    """
    forwarder = Forwarder(tmp_path / "engine.sock", engine.host.removeprefix("unix://"))
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/engine.sock")
    backend = DockerBackend()
    cluster = backend.start(GOSSIP)
    trial = cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62))
    trial.begin()
    forwarder.cut()
    assert cluster.observers.wait_for(lambda o: (o.source, o.kind) == ("docker", "exit"), 5)
    trial.settle()
    trial.revert()
    record = trial.finish()
    assert record.outcome is Outcome.INVALID
    assert "the Docker engine is gone" in record.why
    with pytest.raises(BackendError, match="`straybit sweep` removes it once the engine answers"):
        cluster.close()
    backend.close()
    monkeypatch.undo()
    assert len(things(cluster.run, own=True)) == len(things(cluster.run)) == 2 + 3 + 1 + 1
    assert straybit("sweep", "--run", cluster.run).returncode == 0
    assert things(cluster.run) == []


@pytest.mark.alone  # a sweep would hide what other tests' killed runs leave
def test_what_a_user_runs_beside_is_not_touched(backend, engine, straybit):
    """A user's container, network and volume outlive a cluster and a sweep."""
    name = f"users-{secrets.token_hex(4)}"
    labels = {"com.docker.compose.project": name, "com.docker.compose.service": "gossip-1"}
    api = engine.api
    network = api.create_network(name, labels=labels)
    volume = api.create_volume(name, labels=labels)
    host = api.create_host_config(binds=[f"{name}:/mine"], network_mode=name)
    image = f"straybit:{version('straybit')}"
    mine = api.create_container(
        image,
        ["-c", "read -r _"],
        entrypoint="sh",
        stdin_open=True,
        name=name,
        labels=labels,
        host_config=host,
    )
    try:
        api.start(mine["Id"])
        with backend.start(GOSSIP) as cluster:
            assert cluster.prove_clean()
        assert straybit("sweep").returncode == 0
        assert api.inspect_container(mine["Id"])["State"]["Running"]
        assert api.inspect_network(network["Id"])["Name"] == name
        assert api.inspect_volume(volume["Name"])["Name"] == name
    finally:
        api.remove_container(mine["Id"], force=True, v=True)
        api.remove_network(network["Id"])
        api.remove_volume(volume["Name"])


def test_a_folder_that_cannot_be_created_is_reported(backend):
    """The error for a folder that cannot be created names the folder."""
    with pytest.raises(BackendError, match="folder cannot be created: .*/proc/"):
        backend.start(GOSSIP, folder=Path("/proc/straybit"))
