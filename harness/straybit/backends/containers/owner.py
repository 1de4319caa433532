"""Identify the process that owns a run's containers, even if its pid is later reused."""

from __future__ import annotations

import os
import socket
from contextlib import suppress
from pathlib import Path

RUN = "straybit.run"
"""The label that names the run, on everything that a run creates."""
OWNER = "straybit.owner"
"""The label that identifies the process of that run; see `this_owner`."""

PROC = Path("/proc")


def this_owner(*, proc: Path = PROC) -> str:
    """Return `HOST/PID/START/BOOT/NAMESPACE` of this process.

    If the directory `proc` does not exist, the last three parts are empty.
    """
    pid = os.getpid()
    _, start = _state_and_start(pid, proc)
    return f"{socket.gethostname()}/{pid}/{start}/{_boot_and_namespace(proc)}"


def is_alive(owner: str, *, proc: Path = PROC) -> bool | None:
    """Return whether the process that a label names is still running.

    Return None if that cannot be known: for another machine, boot or PID namespace,
    for a process that is hidden from this user, and for an incomplete or foreign label.
    """
    host, _, rest = owner.partition("/")
    pid, _, rest = rest.partition("/")
    owner_start, _, location = rest.partition("/")
    if host != socket.gethostname() or not pid.isdigit() or location != _boot_and_namespace(proc):
        return None
    try:
        os.kill(int(pid), 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        pass  # it is alive, and belongs to another user
    state, start = _state_and_start(int(pid), proc)
    if owner_start and not start:
        return None  # it has just exited, or is hidden
    return start == owner_start and state not in {"Z", "X"}  # a zombie counts as dead


def _boot_and_namespace(proc: Path) -> str:
    """Return `BOOT/NAMESPACE` of this process.

    A pid is only meaningful within one boot and one PID namespace.
    """
    boot = namespace = ""
    with suppress(OSError):
        boot = (proc / "sys/kernel/random/boot_id").read_text().strip()
    with suppress(OSError):
        namespace = "".join(filter(str.isdigit, str((proc / "self/ns/pid").readlink())))
    return f"{boot}/{namespace}"


def _state_and_start(pid: int, proc: Path) -> tuple[str, str]:
    """Return the state of a process, and its start in ticks since boot.

    Return empty strings if the process's `stat` file cannot be read.
    """
    try:
        fields = (proc / f"{pid}/stat").read_text().rpartition(")")[2].split()
        return fields[0], fields[19]
    except (OSError, IndexError):
        return "", ""
