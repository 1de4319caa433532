"""What survives a power failure, and which disks straybit refuses to touch."""

import subprocess
from pathlib import Path

import pytest

from straybit.backends.clock import LIVE
from straybit.backends.containers.covers import CONFINEMENT, PRIVILEGES
from straybit.backends.containers.engine import ask_docker, find_engine
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.disks.private_disks import check_private_disks

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

CUTS = 100
MIN_RECORDS = 40


@pytest.fixture
def writer_image(project, tmp_path):
    """An image with nothing but that program."""
    source = Path(__file__).with_name("writer.c")
    subprocess.run(["cc", "-static", "-o", tmp_path / "writer", source], check=True)
    subprocess.run(["tar", "-cf", "image.tar", "writer"], cwd=tmp_path, check=True)
    ask_docker(["import", str(tmp_path / "image.tar"), project])
    yield project
    ask_docker(["rmi", project])


def test_synced_data_is_never_lost(writer_image, start, compose_file):
    """Plain writes are, or some of them if the cut is torn, and the result names their file."""
    service = {"image": writer_image, "command": "/writer", "volumes": ["/data"], "init": True}
    cluster = start(compose_file({"writer": service}))
    disks = cluster._site.disks.of_nodes(["writer"], "PowerLoss", halts=True)

    def printed_since(moment):
        lines = cluster.backend.services.whole_log("writer", after=moment)
        return dict(line.split("=") for _, line in lines if "=" in line)

    def restart():
        ((moment, _),) = cluster.backend.services.log("writer", tail=1)
        disks.start()
        assert LIVE.wait_until(
            lambda: int(printed_since(moment).get("acknowledged", 0)) >= MIN_RECORDS, 60
        )
        return moment

    disks.prepare()
    disks.halt()
    started = restart()
    for number in range(CUTS):
        disks.halt()
        count = int(printed_since(started)["acknowledged"])
        result = disks.cut_power(is_torn=number % 2 == 1, is_control=False)["writer"]
        started = restart()
        survivors = printed_since(started)
        for way in ("fsync", "fdatasync", "osync", "msync"):
            assert survivors[way].startswith("1" * count), (number, way)
        assert not survivors["plain"].startswith("1" * count)
        assert ("1" in survivors["plain"]) == (number % 2 == 1)
        assert "/data/plain" in [loss.path for loss in result.losses]


GUARDS = """
import os, pathlib, shutil
from straybit_faults.disk.private import disk, loop
from straybit_faults.disk.protocol import DiskError

own, other = (
    loop.LoopDisk(pathlib.Path("/images"), 200 << 20, pathlib.Path("/dev/shm", name))
    for name in ("own", "other")
)
(other.root / "files").mkdir()
(other.root / "files/price").write_text("19.99")
free = shutil.disk_usage(other.root).free

own.root = other.root
for device in (own._loop, other._loop):  # the wrong mount, and then the wrong device, too
    own._loop = device
    erase = disk.PrivateDisk(own, other.root).erase
    for harm in (own.shut_down, lambda: own.fill(0), erase, lambda: loop._format(other._loop)):
        try:
            harm()
        except DiskError:
            print("refused")
other.commit()
print((other.root / "files/price").read_text(), shutil.disk_usage(other.root).free == free)
"""


@pytest.fixture
def engine():
    engine = find_engine()
    yield engine
    engine.close()


def test_another_loop_device_is_never_harmed(engine):
    """The test has made both of them."""
    options = ["--rm", *CONFINEMENT, *PRIVILEGES, "--volume=/images", "--entrypoint=python3"]
    output = ask_docker(["run", *options, proxy_image(engine, print), "-c", GUARDS])
    assert output.split() == [*["refused"] * 8, "19.99", "True"]


def test_the_doctor_tells_whether_disks_work(engine, monkeypatch):
    """Without its privileges, the agent fails as it does on a rootless engine."""
    assert check_private_disks(engine, print).ok
    monkeypatch.setattr("straybit.backends.containers.covers.PRIVILEGES", ())
    finding = check_private_disks(engine, print)
    assert not finding.ok
    assert "rootless" in finding.seen
