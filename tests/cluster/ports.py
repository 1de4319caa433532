"""The sockets on which processes listen, by inode:
the port of a closed one may soon be another test's.
"""

import contextlib
import os
from pathlib import Path

LISTEN = "0A"


def all_listening():
    """Return the listening sockets of this machine, whichever process has them."""
    rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
    return {f"socket:[{row[9]}]" for row in rows if row[3] == LISTEN}


def listening(pids):
    """Return the sockets that these processes listen on."""
    files = set()
    for pid in pids:
        for descriptor in Path(f"/proc/{pid}/fd").glob("*"):
            with contextlib.suppress(FileNotFoundError):  # it has just been closed
                files.add(os.fspath(descriptor.readlink()))
    return files & all_listening()
