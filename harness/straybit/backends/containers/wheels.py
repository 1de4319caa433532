"""Download wheels for an image on this machine, where pip has the user's mirror and logins."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

from straybit.backends.containers.engine import EngineError

PLATFORMS = ("manylinux_2_28", "manylinux_2_17", "manylinux2014")
LINUX_MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
"""Architectures that have one name in Docker, and another in Linux and in wheels."""
BACKPORTS = ("typing-extensions",)
"""aiohttp needs these before Python 3.13, but pip decides that by this machine's Python."""
DOWNLOAD_S = 600.0
"""Time limit for downloading wheels, or an image."""


def download_wheels(
    packages: Sequence[str], *, python: str, architecture: str, what: str
) -> dict[str, bytes]:
    """Return the wheels of these packages and their dependencies, by file name.

    They suit that version of Python and that processor. Raises EngineError, which names `what`.
    """
    pip = find_pip()
    if pip is None:
        raise EngineError(f"pip is needed to download {what}; `uv pip install pip` installs it")
    machine = LINUX_MACHINES.get(architecture, architecture)
    failure = f"{what} cannot be downloaded"
    command = [*pip, "download", "--quiet", "--disable-pip-version-check", "--no-input"]
    command += ["--only-binary=:all:", f"--python-version={python}"]
    command += [f"--platform={tag}_{machine}" for tag in PLATFORMS]
    with TemporaryDirectory(prefix="straybit-") as folder:
        command += [f"--dest={folder}", *packages, *BACKPORTS]
        try:
            result = subprocess.run(
                command, capture_output=True, text=True, timeout=DOWNLOAD_S, check=False
            )
        except subprocess.TimeoutExpired:
            raise EngineError(f"{failure}: pip did not finish within {DOWNLOAD_S:g} s") from None
        if result.returncode:
            last_line = result.stderr.strip().rpartition("\n")[2]
            raise EngineError(f"{failure}: {last_line}")
        return {wheel.name: wheel.read_bytes() for wheel in sorted(Path(folder).glob("*.whl"))}


def find_pip() -> list[str] | None:
    """Return the command that runs pip, or None if there is no pip.

    An environment made by uv has no pip, so fall back to any pip on the PATH.
    """
    if find_spec("pip") is not None:
        return [sys.executable, "-P", "-m", "pip"]
    program = shutil.which("pip3") or shutil.which("pip")
    return [program] if program else None
