"""The copy of a folder that is in use."""

import mmap
import os
import shutil
from pathlib import Path

import pytest

from straybit_faults.disk import mirror
from straybit_faults.disk.conventions import Disposables
from straybit_faults.disk.mirror import Mirror
from straybit_faults.disk.protocol import DiskError

pytestmark = pytest.mark.linux("the agent runs in a container")


@pytest.fixture
def source(tmp_path):
    (tmp_path / "source" / "folder").mkdir(parents=True)
    (tmp_path / "source" / "folder" / "file").write_text("first")
    return tmp_path / "source"


def mirror_of(source, *, points=(), **options):
    disposables = Disposables(points, kept=("/tmp/uploads",))
    return Mirror(source, source.with_name("target"), disposables=disposables, **options)


def read(copy, **options):
    """Make one round of readings, and return its first change."""
    results = [one(**options) for one in (copy.read_growing, copy.read_busy, copy.read_all)]
    return next((path for path in results if path is not None), None)


def append(file, text):
    with file.open("a") as stream:
        stream.write(text)


def entries_of(root):
    entries = {}
    for path in root.rglob("*"):
        content = path.readlink() if path.is_symlink() else path.is_file() and path.read_bytes()
        status = path.lstat()
        entries[path.relative_to(root)] = content, status.st_mode, status.st_mtime_ns
    return entries


CHANGES = {
    "bytes": lambda folder: (folder / "file").write_text(os.urandom(3).hex()[:5]),
    "longer": lambda folder: append(folder / "file", " and second"),
    "shorter": lambda folder: os.truncate(folder / "file", 2),
    "a hole": lambda folder: [os.truncate(folder / "file", size) for size in (0, 5)],
    "only its time": lambda folder: os.utime(folder / "file", (100, 100)),
    "new": lambda folder: (folder / os.urandom(4).hex()).touch(),
    "removed": lambda folder: (folder / "file").unlink(),
    "renamed": lambda folder: (folder / "file").rename(folder / "other"),
    "to a link": lambda folder: (shutil.rmtree(folder), folder.symlink_to("/etc")),
    "to a folder": lambda folder: ((folder / "file").unlink(), (folder / "file").mkdir()),
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("earlier", ["new", "longer", "bytes"], ids=["quiet", "growing", "busy"])
def test_each_change_is_copied_and_reported(source, change, earlier):
    """A later round finds a rest."""
    copy = mirror_of(source)
    read(copy)
    CHANGES[earlier](source / "folder")
    read(copy)
    assert read(copy) is None
    CHANGES[change](source / "folder")
    assert read(copy).startswith("folder")
    read(copy)  # a file that has gone makes its folder busy
    assert read(copy) is None
    assert entries_of(source.with_name("target")) == entries_of(source)


@pytest.mark.parametrize(("recent_s", "expected"), [(60, "folder/file"), (-60, None)])
def test_a_write_through_mmap_is_seen(source, monkeypatch, recent_s, expected):
    """Sizes and times alone miss the second write to a page."""
    monkeypatch.setattr(mirror, "RECENT_S", recent_s)
    monkeypatch.setattr(mirror, "_times_of", lambda status: (0, 0))
    copy = mirror_of(source)
    with (source / "folder" / "file").open("r+b") as file, mmap.mmap(file.fileno(), 0) as pages:
        read(copy)
        pages[:5] = b"other"
        assert read(copy) == expected


def settle(source, name, change, **options):
    """Return a mirror that has seen one change of a file."""
    (source / name).parent.mkdir(exist_ok=True)
    (source / name).write_text("1" * 5000)
    copy = mirror_of(source, **options)
    read(copy)
    change(source / name)
    read(copy)
    return copy


def overwrite(file, offset=0):
    with file.open("r+b") as stream:
        stream.seek(offset)
        stream.write(os.urandom(8))


@pytest.mark.parametrize("change", [lambda file: append(file, "2"), overwrite])
def test_a_full_reading_keeps_what_the_quick_ones_have_found(source, change):
    """The application may go on during the long pass over its other files."""
    copy = settle(source, "log", change)
    at_the_moment = (source / "log").read_bytes()
    change(source / "log")
    assert copy.read_all() is None
    assert (source.with_name("target") / "log").read_bytes() == at_the_moment


@pytest.mark.parametrize("offset", [0, 4500], ids=["header", "body"])
def test_a_growing_file_must_keep_its_old_bytes(source, offset):
    """A database may grow, too. From then on, all of it must rest."""
    copy = settle(source, "log", lambda file: append(file, "2"))
    overwrite(source / "log", offset)
    append(source / "log", "3")
    assert copy.read_all() == "log"
    append(source / "log", "4")
    assert (copy.read_growing(), copy.read_busy()) == (None, "log")


def test_a_journal_that_came_and_went_is_a_change(source):
    """It may have been there at the moment of a busy file."""
    os.utime(source / "folder", (100, 100))
    copy = mirror_of(source)
    read(copy)
    (source / "folder" / "journal").touch()
    (source / "folder" / "journal").unlink()
    assert copy.read_all() == "folder"


@pytest.mark.parametrize(
    ("points", "name", "is_disposable"),
    [
        (["/tmp"], "hsperfdata_root/7", True),
        (["/tmp"], "uploads/7", False),
        (["/var"], "log/access", True),
        (["/data"], "tagged/index", True),
        (["/data"], "log/wal", False),
        (["/tmp", "/data"], "file", False),
        ([], "tagged/index", False),
    ],
)
def test_only_a_strict_reading_counts_a_disposable_file(source, points, name, is_disposable):
    """Every container must see it at such a place."""
    (source / "tagged").mkdir()
    (source / "tagged" / "CACHEDIR.TAG").touch()
    copy = settle(source, name, overwrite, points=points)
    overwrite(source / name)
    assert read(copy, is_strict=False) == (None if is_disposable else name)
    overwrite(source / name)
    assert read(copy) == name


def test_a_file_that_vanishes_during_a_pass_is_a_change(source, monkeypatch):
    """It is no error."""
    copy = mirror_of(source)
    read(copy)
    listdir = os.listdir
    monkeypatch.setattr(os, "listdir", lambda folder: [*listdir(folder), "gone"])
    assert read(copy).endswith("gone")


def test_an_omitted_file_is_neither_copied_nor_watched(source):
    """Its neighbours are."""
    copy = settle(source, "folder/video", overwrite, omitted=["folder/video"])
    overwrite(source / "folder" / "video")
    assert read(copy) is None
    assert list(entries_of(source.with_name("target") / "folder")) == [Path("file")]


def test_hard_links_stay_and_an_excluded_folder_is_empty(source):
    """Another volume is mounted there."""
    (source / "one").write_text("x")
    (source / "two").hardlink_to(source / "one")
    mirror_of(source, excluded=["folder"]).read_all()
    target = source.with_name("target")
    assert (target / "one").samefile(target / "two")
    assert list((target / "folder").iterdir()) == []


def test_the_reserve_is_kept(source):
    """A folder may grow while it is being copied."""
    with pytest.raises(DiskError, match="no room"):
        mirror_of(source, reserve_bytes=10**18).read_all()
