"""Only the temporary folders of processes that have exited count as abandoned."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from straybit.backends.temporary import find_abandoned_folders, make_folder

MAKE = "from straybit.backends.temporary import make_folder; make_folder('copy')"
KILLED_WITH_SOCKETS = """
import os, signal
from straybit.backends.temporary import folder_for_sockets
with folder_for_sockets("test") as folder:
    (folder / "socket").touch()
    print(folder, flush=True)
    os.killpg(0, signal.SIGKILL)
"""


@pytest.fixture(autouse=True)
def _private_place(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))


def test_only_the_folder_of_a_dead_process_is_found(tmp_path):
    """A user's folder with a similar name, and a link, are not ours."""
    subprocess.run([sys.executable, "-c", MAKE], check=True)
    (dead,) = tmp_path.iterdir()
    make_folder("copy")
    (tmp_path / "straybit-out").mkdir()
    (tmp_path / "straybit-link").symlink_to(dead)
    assert find_abandoned_folders([tmp_path]) == [dead]


def test_a_folder_from_before_a_reboot_is_found(tmp_path):
    """A newer one may belong to a container, and one of another machine may be in use."""
    owners = [socket.gethostname(), socket.gethostname(), "elsewhere"]
    old, _new, foreign = (make_folder("copy", f"{host}/1/1/other-boot/1") for host in owners)
    for file in (*old.iterdir(), *foreign.iterdir()):
        os.utime(file, (0, 0))
    assert find_abandoned_folders([tmp_path]) == [old]


def test_a_folder_for_sockets_is_removed_after_a_kill():
    """The output only ends when the shell that removes it has exited."""
    command = [sys.executable, "-c", KILLED_WITH_SOCKETS]
    result = subprocess.run(
        command, capture_output=True, text=True, start_new_session=True, check=False
    )
    assert result.stdout.startswith("/tmp/straybit-test-")
    assert not Path(result.stdout.strip()).exists()
