"""A look at a user's folder, and its copy."""

import os
from pathlib import Path

import pytest

from straybit_faults.disk import folders
from straybit_faults.disk.protocol import COPIED_FILE, DiskError, MountUse

pytestmark = pytest.mark.linux("the agent runs in a container")


def test_only_new_contents_count_as_written(tmp_path, monkeypatch):
    """A folder that is too large to look through counts, too."""
    assert folders.inspect_mount(tmp_path, 200).is_empty
    (tmp_path / "settings").write_text("x")
    os.utime(tmp_path / "settings", (100, 100))
    assert folders.inspect_mount(tmp_path, 200) == MountUse(is_folder=True)
    assert folders.inspect_mount(tmp_path, 50).was_written
    monkeypatch.setattr(folders, "MAX_INSPECTED_ENTRIES", 1)
    assert folders.inspect_mount(tmp_path, 200).was_written


def test_too_much_is_refused_before_any_copy(tmp_path):
    """That holds for a folder, and for a single file."""
    source, target = tmp_path / "source", tmp_path / "target"
    source.mkdir()
    target.mkdir()
    (source / "data").write_bytes(os.urandom(2 * 10**6))
    for path in (source, source / "data"):
        with pytest.raises(DiskError, match="more than 1 MB"):
            folders.copy_mount(path, target, max_bytes=10**6)
    assert list(target.iterdir()) == []


def test_a_single_file_is_copied_and_a_pipe_is_not(tmp_path):
    """Neither is a file system of the kernel."""
    target = tmp_path / "target"
    target.mkdir()
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "settings").write_text("x")
    assert folders.copy_mount(tmp_path / "pipe", target, max_bytes=10**6) == "special"
    assert folders.copy_mount(Path("/proc"), target, max_bytes=10**6) == "special"
    assert list(target.iterdir()) == []
    assert folders.copy_mount(tmp_path / "settings", target, max_bytes=10**6) == "file"
    assert (target / COPIED_FILE).read_text() == "x"
