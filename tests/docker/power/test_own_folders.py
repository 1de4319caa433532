"""Which copies of the user's folders and files a fault of a disk hits."""

import subprocess

import pytest
from servers import program

from straybit import EmptyDisk, PowerLoss
from straybit.chaos.errors import UnsupportedError

from .test_interruptions import NODE
from .test_upgrades import IDS

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

FILES = ("data/ids", "settings/start.sh", "state")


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


def mounts(own, *names):
    return [f"{own}/{name}:/{name}" for name in names]


def test_a_fault_spares_the_copy_of_the_settings(start, compose_file, own):
    """The node has written to neither the folder nor the file."""
    node = NODE | {"volumes": ["/data", *mounts(own, "settings", "state")]}
    before = contents_of(own)
    cluster = start(compose_file({"a": node}, healthy={"a": "true"}, **IDS))
    with cluster.trial(EmptyDisk("a")) as trial:
        trial.expect_outcome("SILENT")  # the only copy of the data is gone
        assert cluster.exec("a", "cat /settings/start.sh /state") == "own\nown\n"
        cluster.exec("a", "echo new >/settings/start.sh")
    assert contents_of(own) == before


def test_a_fault_hits_the_copy_of_a_folder_with_data(up, start, compose_file, own):
    """The original runs on that folder meanwhile."""
    node = NODE | {"volumes": mounts(own, "data", "settings")}
    before = contents_of(own)
    cluster = start(up(compose_file({"a": node}, healthy={"a": "true"}, **IDS)))
    assert cluster.exec("a", "head -1 /data/ids") == "own\n"
    with cluster.trial(EmptyDisk("a")) as trial:
        trial.expect_outcome("SILENT")
    assert cluster.exec("a", "grep -rlx own /data /settings") == "/settings/start.sh\n"
    assert contents_of(own) == before


def test_data_in_a_mounted_file_is_out_of_reach(start, compose_file, own):
    """A fault that missed it would pass falsely."""
    node = NODE | {"volumes": ["/data", *mounts(own, "state")]}
    commands = {"write": {"a": "echo $$ID >>/state"}, "read": {"a": "cat /state"}}
    cluster = start(compose_file({"a": node}, **commands))
    with pytest.raises(UnsupportedError, match="a may keep data in /state"):
        cluster.trial(PowerLoss("a")).play()
    assert (own / "state").read_text() == "own\n"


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
    cluster = start(compose_file({"a": node}, **IDS))

    writable = cluster.exec("a", "find /data /state /new /settings -writable")

    assert writable.split() == ["/data", "/data/ids", "/state", "/new"]
    assert (own / "data/ids").read_text() == "own\n"
