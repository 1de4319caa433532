"""The owner of containers: a live process, a dead one, or one that is unknown on this machine."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from straybit.backends.containers import owner as owner_module
from straybit.backends.containers.owner import is_alive, this_owner


def label(**changed):
    """Return this process's label, with some parts replaced."""
    words = dict(
        zip(("host", "pid", "start", "boot", "namespace"), this_owner().split("/"), strict=True)
    )
    return "/".join({**words, **{name: str(word) for name, word in changed.items()}}.values())


@pytest.mark.linux("/proc")
def test_an_owner_is_alive_while_its_process_runs():
    """The label names host, process and its start,
    so that a later process with its number is another.
    """
    start = int(this_owner().split("/")[2])
    assert is_alive(this_owner()) is True
    assert is_alive(label(start=start - 1)) is False


def test_an_owner_whose_process_has_ended_is_dead():
    """An owner whose process has ended is not alive."""
    with subprocess.Popen([sys.executable, "-c", ""]) as process:
        process.wait()
    assert is_alive(label(pid=process.pid, start=1)) is False


@pytest.mark.linux("/proc")
def test_a_zombie_is_dead():
    """A zombie counts as dead, although it keeps its pid and start time."""
    with subprocess.Popen(["sleep", "60"]) as process:
        start = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[19]
        owner = label(pid=process.pid, start=start)
        assert is_alive(owner) is True
        process.send_signal(signal.SIGKILL)
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert is_alive(owner) is False


@pytest.mark.parametrize("place", ["host", "boot", "namespace"])
def test_an_owner_on_another_machine_boot_or_namespace_is_unknown(place):
    """An owner on another machine, boot or namespace is unknown,
    since its pid means another process here.
    """
    assert is_alive(label(**{place: "elsewhere"})) is None


@pytest.mark.linux("/proc")
def test_boot_and_namespace_are_in_the_label():
    """The label has the boot id and the pid namespace that the kernel reports."""
    assert this_owner().split("/")[3:] == [
        Path("/proc/sys/kernel/random/boot_id").read_text().strip(),
        str(Path("/proc/self/ns/pid").stat().st_ino),
    ]


def test_the_owner_of_an_incomplete_label_is_unknown():
    """The owner is unknown for a label from an earlier version, a manual start,
    or a malformed label.
    """
    old = "/".join(this_owner().split("/")[:3])
    assert [is_alive(owner) for owner in (old, "", "by-hand", "a/b/c")] == [None] * 4


@pytest.mark.linux("/proc")
def test_an_owner_whose_process_is_hidden_is_unknown(monkeypatch):
    """The owner is unknown if its process exists but /proc hides it from this user."""
    owner = this_owner()
    monkeypatch.setattr(owner_module, "_state_and_start", lambda *_: ("", ""))
    assert is_alive(owner) is None


def test_without_proc_the_host_and_pid_decide(tmp_path):
    """Without /proc, as on systems other than Linux, the host and the pid identify the owner."""
    owner = this_owner(proc=tmp_path)
    assert owner.endswith("///")
    assert is_alive(owner, proc=tmp_path) is True
