"""A look at a user's folder."""

import os
from pathlib import Path

import pytest

from straybit_faults.disk import folders
from straybit_faults.disk.protocol import MountUse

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


def test_a_pipe_stores_nothing(tmp_path):
    """Neither does a file system of the kernel, or a folder that has one."""
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "settings").write_text("x")
    paths = [tmp_path, tmp_path / "settings", tmp_path / "pipe", Path("/proc"), Path("/")]
    assert list(map(folders.kind_of, paths)) == ["folder", "file", "special", "special", "special"]
