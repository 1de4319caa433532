"""The program that lets a user write to the copy of a mount, if that user may write to the mount.

Docker Desktop lets any user write to a shared folder, but shows root its files as root's own.
A copy with those owners would lock out a server that never runs as root.

Its arguments are the user's id and group. The mount is in `VOLUMES`, and its copy in `SNAPSHOT`.
"""

from __future__ import annotations

import itertools
import os
import sys
from pathlib import Path

from straybit_faults.disk.access import Credentials, act_as, is_writable
from straybit_faults.disk.copy_protocol import COPIED_FILE
from straybit_faults.disk.protocol import SNAPSHOT, VOLUMES


def main() -> None:
    """Without a mount, the folder is one that the engine would have created."""
    user = Credentials(int(sys.argv[1]), int(sys.argv[2]), ())
    original = next(Path(VOLUMES).glob("*"), None)
    copy = Path(SNAPSHOT, COPIED_FILE) if original and original.is_file() else Path(SNAPSHOT)
    act_as(user)
    if (original is None or is_writable(original)) and not is_writable(copy):
        for entry in itertools.chain([copy], copy.rglob("*")):
            if entry.lstat().st_uid == 0:
                os.lchown(entry, user.user, user.group)


if __name__ == "__main__":
    main()
