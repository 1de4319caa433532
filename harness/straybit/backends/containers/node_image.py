"""Build the image of the reference cluster's nodes, with the Dockerfile of `make image`."""

from __future__ import annotations

import io
import zipfile
from importlib.metadata import version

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
from straybit.backends.containers.wheels import download_wheels

BASE = "python:3.11-slim-bookworm"
BASE_PYTHON = "3.11"


def build_node_image(
    engine: Engine, name: str, *, base: str = BASE, python: str = BASE_PYTHON
) -> None:
    """Build the image `name` on `base`, whose Python has the version `python`. Raises BackendError.

    pip downloads the dependencies on this machine, with the user's settings;
    the build itself has no network.
    """
    content = {"Dockerfile": bundled_path("nodes/Dockerfile").read_bytes()}
    wheels = download_wheels(
        node_requirements(),
        python=python,
        architecture=engine_architecture(engine),
        what="the nodes' dependencies",
    )
    for file, data in wheels.items():
        content[f"build/wheels/needed/{file}"] = data
    content[f"build/wheels/own/straybit-{version('straybit')}-py3-none-any.whl"] = _pack_wheel()
    arguments = {"BASE": base, "VERSION": version("straybit")}
    build_image(engine, name, pack_context(content), arguments=arguments, network="none")


def node_requirements() -> list[str]:
    """Return the packages that nodes and proxy import, with their version ranges."""
    lines = bundled_path("nodes/requirements.txt").read_text().splitlines()
    return requirements(tuple(line for line in lines if line and not line.startswith("#")))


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
