"""Start a standing cluster by running its keeper in a new session."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.standing.cluster_file import Card, NoClusterError, read_card, remove_card
from straybit.targets.reference.standing.remote import ask


def start(wanted: Settings, folder: Path) -> Card:
    """Start a cluster and wait until it runs. Raises BackendError, also if `folder` already has one."""
    folder = folder.resolve()
    _prepare_folder(folder)
    with (folder / "keeper.err").open("ab") as errors:
        keeper = subprocess.Popen(
            [sys.executable, "-P", "-m", "straybit.targets.reference.standing.keeper", str(folder)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            start_new_session=True,
        )
    assert keeper.stdin is not None
    assert keeper.stdout is not None
    try:
        with keeper.stdin, keeper.stdout:
            keeper.stdin.write(msgspec.json.encode(wanted))
            keeper.stdin.close()
            said = keeper.stdout.readline().decode().strip()
    except KeyboardInterrupt:
        keeper.terminate()
        keeper.wait()
        raise
    if said != "ready":
        raise BackendError(said or f"the keeper exited without a message; see {folder / 'keeper.err'}")
    return read_card(folder)


def _prepare_folder(folder: Path) -> None:
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise BackendError(f"{folder} cannot be made: {error.strerror}; name another folder with --cluster") from None
    try:
        ask(read_card(folder), "exits")
    except NoClusterError:
        remove_card(folder)
        return
    why = f"a cluster is already running in {folder}"
    raise BackendError(f"{why}; `straybit cluster down` stops it, --cluster names another folder")
