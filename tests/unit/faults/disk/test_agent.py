"""The disk agent on plain folders: snapshots, aiming, and the evidence of a read."""

import itertools
import mmap
import os
import shutil
import tracemalloc

import pytest

from straybit_faults.disk import protocol, snapshot
from straybit_faults.disk.agent import DiskAgent
from straybit_faults.disk.files import CHUNK_BYTES
from straybit_faults.disk.protocol import DiskError, FileChange, Needle

pytestmark = pytest.mark.linux("inotify, syncfs and extended attributes")

MOUNTS = {"/data": "a", "/data/hidden": None}
PRICE = b"19.99"


@pytest.fixture
def volume(tmp_path):
    (tmp_path / "volumes/a").mkdir(parents=True)
    return tmp_path / "volumes/a"


@pytest.fixture
def agent(tmp_path, volume):
    (tmp_path / "store").mkdir()
    agent = DiskAgent(volume.parent, tmp_path / "store")
    yield agent
    agent.perform(protocol.StopWatching())


def save(volume, state="complete"):
    """Lay out a snapshot as versions 0.6 to 0.10 did."""
    folder = volume.parents[1] / "store" / state
    folder.mkdir()
    snapshot.copy_missing(volume, folder / volume.name, {})


def damage(agent, **changed):
    request = {"mounts": MOUNTS, "needles": (Needle(PRICE),)} | changed
    return agent.perform(protocol.DamageFile(**request))


def status(agent):
    return agent.perform(protocol.InspectFile(0))


def describe(folder):
    """Return all that a restore must bring back."""
    facts = {}
    for path in [folder, *folder.rglob("*")]:
        stat = path.lstat()
        content = path.readlink() if path.is_symlink() else path.is_file() and path.read_bytes()
        facts[path] = (stat.st_mode, stat.st_uid, stat.st_mtime_ns, stat.st_nlink, content)
    return facts


def test_an_interrupted_restore_can_be_repeated(agent, volume, tmp_path, monkeypatch):
    """After a failure at each file in turn, all is as it was, and no link was followed."""
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "file").write_text("not ours")
    (volume / "folder").mkdir(mode=0o700)
    (volume / "folder/file").write_text("ours")
    (volume / "twin").hardlink_to(volume / "folder/file")
    (volume / "link").symlink_to(outside)
    (volume / "price").write_bytes(PRICE)
    os.mkfifo(volume / "pipe")
    before = describe(volume), describe(outside)
    save(volume)
    damage(agent)
    monkeypatch.setattr(snapshot, "flush", lambda _: None)

    for step in range(len(before[0])):
        shutil.rmtree(volume / "folder")
        (volume / "folder").symlink_to(outside)
        (volume / "new").mkdir()
        calls = itertools.count(-step)
        with monkeypatch.context() as patch:
            patch.setattr(os, "chown", lambda *_, calls=calls, **__: 1 / next(calls))
            with pytest.raises(ZeroDivisionError):
                agent.perform(protocol.RestoreVolumes())
        agent.perform(protocol.RestoreVolumes())
        assert (describe(volume), describe(outside)) == before


def test_holes_take_no_space_and_data_little_memory(agent, volume):
    """A file of 10 GB with 20 MB of data is copied, searched and restored piece by piece."""
    with (volume / "sparse").open("wb") as file:
        file.seek(10**10)
        file.write(b"x" * 20 * 10**6 + PRICE)
    tracemalloc.start()
    save(volume)
    damage(agent)
    agent.perform(protocol.RestoreVolumes())
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak < 10**7
    assert 20 * 10**6 < (volume / "sparse").stat().st_blocks * 512 < 30 * 10**6


def test_nothing_is_restored_without_a_complete_snapshot(agent, volume):
    """A copy that was not committed does not count."""
    save(volume, "partial")
    (volume / "price").write_bytes(PRICE)
    with pytest.raises(DiskError, match="never completed"):
        agent.perform(protocol.RestoreVolumes())
    assert (volume / "price").read_bytes() == PRICE


def test_every_copy_in_one_file_is_hit(agent, volume):
    """That includes a copy across two chunks. Other files are only named."""
    (volume / "db").write_bytes(b"x" * (CHUNK_BYTES - 2) + PRICE * 2)
    (volume / "wal").write_bytes(PRICE)
    file = damage(agent, bit=3)
    assert file.changes == tuple(FileChange(CHUNK_BYTES + at, b"1", b"9") for at in (-2, 3))
    assert (file.path, file.rotten, file.other_paths) == ("/data/db", b"99.99", ("/data/wal",))
    assert (volume / "wal").read_bytes() == PRICE


@pytest.mark.parametrize(
    ("how", "result"),
    [
        ({}, b"price 39.99"),
        ({"kind": "control"}, b"price 19.99"),
        ({"kind": "truncate"}, b"price "),
        ({"kind": "zero", "block_bytes": 4}, b"pric\0\0\0\0.99"),
        ({"needles": (), "offset": 0, "bit": 5}, b"Price 19.99"),
    ],
)
def test_damage_keeps_the_files_time(agent, volume, how, result):
    """Each kind changes only what it says."""
    (volume / "db").write_bytes(b"price 19.99")
    os.utime(volume / "db", (1, 1))
    damage(agent, **how)
    assert ((volume / "db").read_bytes(), (volume / "db").stat().st_mtime) == (result, 1)


def test_a_miss_lists_the_largest_files(agent, volume):
    """Neither a link nor a file under another mount is a match."""
    (volume / "hidden").write_bytes(PRICE)
    (volume / "link").symlink_to("hidden")
    (volume / "brief").write_text("x")
    (volume / "long").write_text("xxx")
    with pytest.raises(DiskError, match=r"files: /data/long \(3 bytes\), /data/brief \(1 bytes\)$"):
        damage(agent)


def test_a_search_can_skip_the_files_that_have_not_changed(agent, volume):
    """A program cannot hide a change by setting the file's time back."""
    (volume / "db").write_bytes(PRICE)
    os.utime(volume / "db", (0, 0))
    changed = (volume / "db").stat().st_ctime
    assert agent.perform(protocol.FindFiles(MOUNTS, PRICE, since=changed))
    assert not agent.perform(protocol.FindFiles(MOUNTS, PRICE, since=changed + 1))


def test_only_a_read_of_the_damaged_page_counts(agent, volume):
    """A read of the page before it, an append to it, and the agent's own search do not."""
    (volume / "db").write_bytes(b"x" * mmap.PAGESIZE + PRICE)
    damage(agent)
    agent.perform(protocol.FindFiles(MOUNTS, PRICE))
    if not status(agent).is_untouched:
        pytest.skip("the temporary folder is in memory, so no page leaves the cache")
    with (volume / "db").open("a+b", buffering=0) as file:
        os.pread(file.fileno(), mmap.PAGESIZE, 0)
        file.write(b"more")
        assert not status(agent).page_was_read
        assert not status(agent).page_was_read
        os.pread(file.fileno(), 1, mmap.PAGESIZE)
    assert status(agent).page_was_read


@pytest.mark.parametrize("name", ["db", "db-2"])
def test_a_repair_is_a_new_copy(agent, volume, name):
    """To set the damaged file aside, or to rename an old copy, repairs nothing."""
    (volume / "db").write_bytes(PRICE)
    (volume / "wal").write_bytes(PRICE)
    damage(agent)
    (volume / "db").rename(volume / "db.bad")
    (volume / "wal").rename(volume / "wal.old")
    assert not status(agent).is_repaired
    (volume / name).write_bytes(PRICE)
    assert status(agent).is_repaired
