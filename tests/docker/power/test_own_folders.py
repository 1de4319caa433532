"""A service whose data is discarded writes to no folder and no file of the user's."""

import socket
import subprocess

import pytest
from servers import program

from straybit import BitRot, EmptyDisk, PowerLoss, RollingRestart
from straybit.backends.containers.engine import ask_docker
from straybit.chaos.cluster import release_disks
from straybit.chaos.errors import UnsupportedError
from straybit.targets.compose.copying import seed

from .test_interruptions import NODE
from .test_upgrades import IDS

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

FILES = ("data/ids", "archive/1", "backups/1", "settings/start.sh", "state")


def contents_of(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def own(tmp_path):
    """A folder with files of the user's."""
    folder = tmp_path / "own"
    for name in FILES:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("own\n")
    return folder


@pytest.fixture
def up():
    """Start the containers as the user would."""
    files = []

    def up(file):
        files.append(file)
        ask_docker(["compose", f"--file={file}", "up", "--detach"])
        return file

    yield up
    for file in files:
        ask_docker(["compose", f"--file={file}", "down", "--volumes", "--timeout=0"])


def mounts(own, *names):
    return [f"{own}/{name}:/{name}" for name in names]


def test_only_the_data_is_listed_and_nothing_is_written(
    start, compose_file, own, project, monkeypatch
):
    """A folder that is too large is read-only, and a socket stays the user's."""
    (own / "large").mkdir()
    (own / "large/file").write_bytes(b"x" * 2 * 10**6)
    monkeypatch.setattr(seed, "MAX_VOLUME_BYTES", 10**6)
    monkeypatch.chdir(own)  # the path of a socket must be short
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind("socket")
    services = {
        "a": NODE | {"volumes": mounts(own, "data", "archive", "state", "large", "socket")},
        "shipper": NODE | {"volumes": mounts(own, "archive", "backups")},
    }
    before = contents_of(own)
    cluster = start(compose_file(services, copy_mounts={"a": ["/data"]}))

    cluster.exec("a", "echo new | tee -a /data/ids /archive/1 /archive/2 /state")
    assert cluster.exec("a", "cat /state; touch /large/new 2>&1 || true").startswith("own\nnew\n")
    assert cluster.exec("a", "stat -c %i /socket").strip() == str((own / "socket").stat().st_ino)
    assert cluster.exec("shipper", "cp /archive/2 /backups; cat /backups/*") == "own\nnew\n"
    assert contents_of(own) == before


def test_a_fault_spares_the_copy_of_the_settings(start, compose_file, own):
    """This node has its data in a volume that is discarded, so nothing is listed."""
    node = NODE | {"volumes": ["/data", *mounts(own, "settings", "state")]}
    before = contents_of(own)
    cluster = start(compose_file({"a": node}, healthy={"a": "true"}, **IDS))
    with cluster.trial(EmptyDisk("a")) as trial:
        trial.expect_outcome("SILENT")  # the only copy of the data is gone
        assert cluster.exec("a", "cat /settings/start.sh /state") == "own\nown\n"
        cluster.exec("a", "echo new >/settings/start.sh")
    assert contents_of(own) == before


@pytest.mark.parametrize("writer", ["a", "backup"])
def test_a_running_node_that_could_write_to_a_folder_is_refused(
    start, compose_file, own, up, writer
):
    """It has not done so yet. The same goes for a service that only reads the node's volume."""
    archive = mounts(own, "archive")
    services = {"a": NODE | {"volumes": ["/data", *archive]}}
    if writer == "backup":
        backup = {"image": "redis:7-alpine", "volumes": archive, "volumes_from": ["a:ro"]}
        services = {"a": NODE, "backup": NODE | backup}
    cluster = start(up(compose_file(services, groups={"nodes": ["a"]}, may_restore=["a"], **IDS)))
    for fault in (PowerLoss("a"), BitRot("a"), RollingRestart("a", image=NODE["image"])):
        with pytest.raises(UnsupportedError, match=f"{writer} can write to /archive"):
            cluster.trial(fault).play()


def test_a_folder_of_another_user_is_no_obstacle(start, compose_file, own, up):
    """A new image may run as root, so it gets that folder read-only."""
    (own / "settings").chmod(0o755)
    command = (
        "sh -c 'chown 4711 /data; exec setpriv --reuid=4711 --regid=4711 --clear-groups sleep 600'"
    )
    node = NODE | {"command": command, "volumes": ["/data", *mounts(own, "settings")]}
    file = compose_file({"a": node}, healthy={"a": "true"}, may_restore=["a"], **IDS)
    cluster = start(up(file), budget_s=20)
    cluster.trial(RollingRestart("a", image="redis:7-alpine")).play()
    assert "Read-only" in cluster.exec("a", "touch /settings/new 2>&1 || true")
    release_disks(cluster)

    (own / "settings/start.sh").chmod(0o666)
    with pytest.raises(UnsupportedError, match="a can write to /settings"):
        cluster.trial(PowerLoss("a"))


@pytest.fixture
def shared(own, tmp_path):
    """Those files as Docker Desktop shares them: each user sees them as their own."""
    folder = tmp_path / "shared"
    folder.mkdir()
    subprocess.run([program("bindfs", "bindfs"), "--mirror=root:nobody", own, folder], check=True)
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True)


def test_a_copy_is_as_writable_as_its_original(shared, start, compose_file, own):
    """This node never runs as root, so it cannot take a copy over by itself."""
    volumes = [*mounts(shared, "data", "state", "new"), *mounts(own, "settings")]
    node = NODE | {"user": "nobody", "volumes": volumes}
    cluster = start(compose_file({"a": node}, copy_mounts={"a": ["/data"]}, **IDS))

    writable = cluster.exec("a", "find /data /state /new /settings -writable")

    assert writable.split() == ["/data", "/data/ids", "/state", "/new"]
    assert (own / "data/ids").read_text() == "own\n"
