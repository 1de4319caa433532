"""Build the image of the reference cluster's nodes, with the Dockerfile of `make image`."""

from __future__ import annotations

import io
import shutil
import subprocess
import sys
import zipfile
from importlib.metadata import version
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

from straybit.backends import BackendError
from straybit.backends.bundled import bundled_path
from straybit.backends.containers.building import (
    build_image,
    engine_architecture,
    metadata_files,
    metadata_folder,
    pack_context,
    package_files,
    requirements,
)
from straybit.backends.containers.engine import Engine

BASE = "python:3.11-slim-bookworm"
BASE_PYTHON = "3.11"
PLATFORMS = ("manylinux_2_28", "manylinux_2_17", "manylinux2014")
LINUX_MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
"""Architectures that have one name in Docker, and another in Linux and in wheels."""
BACKPORTS = ("typing-extensions",)
"""aiohttp needs these before Python 3.13, but pip decides that by this machine's Python."""
DOWNLOAD_S = 600.0
"""Time limit for downloading the nodes' dependencies, or Toxiproxy's image."""


def build_node_image(
    engine: Engine, name: str, *, base: str = BASE, python: str = BASE_PYTHON
) -> None:
    """Build the image `name` on `base`, whose Python has the version `python`. Raises BackendError.

    pip downloads the dependencies on this machine, with the user's settings;
    the build itself has no network.
    """
    content = {"Dockerfile": bundled_path("nodes/Dockerfile").read_bytes()}
    for file, data in _download_dependencies(python, engine_architecture(engine)).items():
        content[f"build/wheels/needed/{file}"] = data
    content[f"build/wheels/own/straybit-{version('straybit')}-py3-none-any.whl"] = _pack_wheel()
    arguments = {"BASE": base, "VERSION": version("straybit")}
    build_image(engine, name, pack_context(content), arguments=arguments, network="none")


def node_requirements() -> list[str]:
    """Return the packages that nodes and proxy import, with their version ranges."""
    lines = bundled_path("nodes/requirements.txt").read_text().splitlines()
    return requirements(tuple(line for line in lines if line and not line.startswith("#")))


def _download_dependencies(python: str, architecture: str) -> dict[str, bytes]:
    """Return the wheels of the nodes' dependencies for that Python and processor, by file name."""
    machine = LINUX_MACHINES.get(architecture, architecture)
    failure = "the nodes' dependencies cannot be downloaded"
    command = [*_find_pip(), "download", "--quiet", "--disable-pip-version-check", "--no-input"]
    command += ["--only-binary=:all:", f"--python-version={python}"]
    command += [f"--platform={tag}_{machine}" for tag in PLATFORMS]
    with TemporaryDirectory(prefix="straybit-") as folder:
        command += [f"--dest={folder}", *node_requirements(), *BACKPORTS]
        try:
            result = subprocess.run(
                command, capture_output=True, text=True, timeout=DOWNLOAD_S, check=False
            )
        except subprocess.TimeoutExpired:
            raise BackendError(f"{failure}: pip did not finish within {DOWNLOAD_S:g} s") from None
        if result.returncode:
            last_line = result.stderr.strip().rpartition("\n")[2]
            raise BackendError(f"{failure}: {last_line}")
        return {wheel.name: wheel.read_bytes() for wheel in sorted(Path(folder).glob("*.whl"))}


def _find_pip() -> list[str]:
    """Return the command that runs pip.

    An environment made by uv has no pip, so fall back to any pip on the PATH.
    """
    if find_spec("pip") is not None:
        return [sys.executable, "-P", "-m", "pip"]
    program = shutil.which("pip3") or shutil.which("pip")
    if program is None:
        raise BackendError(
            "pip is needed to download the nodes' dependencies; `uv pip install pip` installs it"
        )
    return [program]


def _pack_wheel() -> bytes:
    """Return a wheel of the installed nodes and proxy.

    The same installation gives the same bytes.
    """
    content = package_files("straybit_faults") | package_files("straybit_nodes") | metadata_files()
    content[f"{metadata_folder()}/WHEEL"] = (
        b"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    )
    record = f"{metadata_folder()}/RECORD"
    content[record] = "".join(f"{path},,\n" for path in (*content, record)).encode()
    output = io.BytesIO()
    with zipfile.ZipFile(output, "w") as wheel:
        for path, data in content.items():
            wheel.writestr(zipfile.ZipInfo(path), data)
    return output.getvalue()
