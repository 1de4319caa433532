"""The copy of a folder that is in use."""

import mmap
import os
import shutil

import pytest

from straybit_faults.disk import mirror
from straybit_faults.disk.mirror import Mirror
from straybit_faults.disk.protocol import DiskError

pytestmark = pytest.mark.linux("the agent runs in a container")


@pytest.fixture
def source(tmp_path):
    (tmp_path / "source" / "folder").mkdir(parents=True)
    (tmp_path / "source" / "folder" / "file").write_text("first")
    return tmp_path / "source"


def mirror_of(source, **options):
    options = {"excluded": (), "reserve_bytes": 0, **options}
    return Mirror(source, source.with_name("target"), **options)


def entries_of(root):
    entries = {}
    for path in root.rglob("*"):
        content = path.readlink() if path.is_symlink() else path.is_file() and path.read_bytes()
        status = path.lstat()
        entries[path.relative_to(root)] = content, status.st_mode, status.st_mtime_ns
    return entries


CHANGES = {
    "bytes": lambda folder: (folder / "file").write_text("other"),
    "new": lambda folder: (folder / "new").touch(),
    "removed": lambda folder: (folder / "file").unlink(),
    "renamed": lambda folder: (folder / "file").rename(folder / "other"),
    "to a link": lambda folder: (shutil.rmtree(folder), folder.symlink_to("/etc")),
    "to a folder": lambda folder: ((folder / "file").unlink(), (folder / "file").mkdir()),
}


@pytest.mark.parametrize("change", CHANGES)
def test_each_change_is_copied_and_reported_once(source, change):
    """The pass after that finds a rest."""
    copy = mirror_of(source)
    copy.update()
    assert copy.update() is None
    CHANGES[change](source / "folder")
    assert copy.update().startswith("folder")
    assert copy.update() is None
    assert entries_of(source.with_name("target")) == entries_of(source)


@pytest.mark.parametrize(("recent_s", "expected"), [(60, "folder/file"), (-60, None)])
def test_a_write_through_mmap_is_seen(source, monkeypatch, recent_s, expected):
    """Sizes and times alone miss the second write to a page."""
    monkeypatch.setattr(mirror, "RECENT_S", recent_s)
    monkeypatch.setattr(mirror, "_signature", lambda status: (status.st_ino, status.st_size))
    copy = mirror_of(source)
    with (source / "folder" / "file").open("r+b") as file, mmap.mmap(file.fileno(), 0) as pages:
        copy.update()
        pages[:5] = b"other"
        assert copy.update() == expected


def test_a_heartbeat_is_no_change(source):
    """The copy still gets the new time."""
    copy = mirror_of(source)
    copy.update()
    os.utime(source / "folder" / "file", (100, 100))
    assert copy.update() is None
    assert entries_of(source.with_name("target")) == entries_of(source)


def test_the_counters_of_a_jvm_are_no_change(source):
    """Many images keep /tmp in a volume."""
    copy = mirror_of(source)
    for count in (b"1", b"2"):
        (source / "7").write_bytes(bytes.fromhex("cafec0c0") + count)
        changed = copy.update()
    assert changed is None


def test_a_file_that_vanishes_during_a_pass_is_a_change(source, monkeypatch):
    """It is no error."""
    copy = mirror_of(source)
    copy.update()
    names_in = mirror._names_in
    monkeypatch.setattr(mirror, "_names_in", lambda folder: names_in(folder) | {"gone"})
    assert copy.update().endswith("gone")


def test_hard_links_stay_and_an_excluded_folder_is_empty(source):
    """Another volume is mounted there."""
    (source / "one").write_text("x")
    (source / "two").hardlink_to(source / "one")
    mirror_of(source, excluded=["folder"]).update()
    target = source.with_name("target")
    assert (target / "one").samefile(target / "two")
    assert list((target / "folder").iterdir()) == []


def test_the_reserve_is_kept(source):
    """A folder may grow while it is being copied."""
    with pytest.raises(DiskError, match="no room"):
        mirror_of(source, reserve_bytes=10**18).update()
