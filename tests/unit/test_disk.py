"""Files that are written whole or not at all."""

import errno
import os
from pathlib import Path

import pytest

from straybit.disk import DiskFull, replace_file, replace_files


@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EDQUOT])
def test_a_full_disk_leaves_the_old_files_and_nothing_else(tmp_path, monkeypatch, number):
    """The first file would fit, but it must not stand beside an older second one."""
    replace_files(tmp_path, {"small": b"old", "large": b"old"})
    write_bytes = Path.write_bytes

    def write_ten_bytes(path, content):
        write_bytes(path, content[:10])
        if content[10:]:
            raise OSError(number, os.strerror(number))

    monkeypatch.setattr(Path, "write_bytes", write_ten_bytes)
    with pytest.raises(DiskFull, match="^the disk is full, so .*/large could not be written; free"):
        replace_files(tmp_path, {"small": b"new", "large": b"new" * 10})
    contents = {path.name: path.read_bytes() for path in tmp_path.iterdir()}
    assert contents == {"small": b"old", "large": b"old"}


def test_another_error_keeps_its_class_and_names_the_file(tmp_path):
    """The user has never heard of the temporary file."""
    with pytest.raises(FileNotFoundError, match="missing/file'$"):
        replace_file(tmp_path / "missing" / "file", b"")


def test_a_link_and_the_permissions_stay(tmp_path):
    """A baseline may be private, or shared through a link."""
    target, link = tmp_path / "target", tmp_path / "link"
    target.touch(0o600)
    link.symlink_to(target)
    replace_file(link, b"new")
    assert link.is_symlink()
    assert (target.read_bytes(), target.stat().st_mode & 0o777) == (b"new", 0o600)


def test_a_pipe_is_written_to(tmp_path):
    """Replacing it would leave its reader waiting."""
    os.mkfifo(tmp_path / "pipe")
    with os.fdopen(os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        replace_file(tmp_path / "pipe", b"new")
        assert reader.read() == b"new"
