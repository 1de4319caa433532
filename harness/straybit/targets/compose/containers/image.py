"""The image of the proxy, made from this installation of straybit when it is first needed."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import cache
from importlib.metadata import distribution
from zlib import crc32

from straybit.backends.containers.building import (
    build_image,
    engine_architecture,
    metadata_files,
    pack_context,
    package_files,
    requirements,
)
from straybit.backends.containers.engine import Engine, ask_docker
from straybit.backends.containers.images import read_labels
from straybit.backends.containers.wheels import DOWNLOAD_S, download_wheels, find_pip
from straybit.targets.compose.containers.wire_packages import wire_checks, wire_files

BASE_IMAGE = "python:3.12-slim"
PROXY_DEPENDENCIES = (
    "aiohttp",
    "google-crc32c",
    "hpack",
    "msgpack",
    "msgspec",
    "prometheus-client",
)
CODECS = ("brotli>=1.2", "zstandard")
"""The packages of the extra `codecs`, which the proxy's own container can safely have."""

# With PIP_NO_INDEX, pip takes the wheels in the folder `dependencies`. Otherwise it downloads them.
DEPENDENCY_STEPS = f"""\
FROM {BASE_IMAGE} AS installed
ARG PIP_INDEX_URL
ARG PIP_NO_INDEX
COPY dependencies /dependencies
RUN pip install --no-cache-dir --root-user-action=ignore --target /opt/straybit \\
 --find-links /dependencies --requirement /dependencies/requirements.txt
FROM {BASE_IMAGE}
RUN useradd --uid 10001 --no-create-home straybit \\
 && (command -v nft && command -v mkfs.ext4 && command -v curl || (apt-get update \\
 && apt-get install --yes --no-install-recommends nftables e2fsprogs curl \\
 && rm -r /var/lib/apt/lists/*))
COPY --from=installed /opt/straybit /opt/straybit
"""

# Official images have no bytecode for the standard library. Importing the programs writes it.
PROXY_STEPS = """\
COPY straybit /opt/straybit
RUN python3 -m compileall -q /opt/straybit \\
 && PYTHONPATH=/opt/straybit PYTHONDONTWRITEBYTECODE= python3 -c \\
 'import straybit_faults.attach.hub, straybit_faults.attach.sidecar'
ENV PYTHONPATH=/opt/straybit PYTHONUNBUFFERED=1
USER 10001
ENTRYPOINT ["python3", "-P", "-m", "straybit_faults.proxy"]
CMD ["--host", "0.0.0.0"]
"""


def proxy_image(engine: Engine, say: Callable[[str], None]) -> str:
    """Return the name of the proxy image. STRAYBIT_PROXY_IMAGE overrides the default.

    The default image is built if it is missing. Raises EngineError.
    """
    if name := os.environ.get("STRAYBIT_PROXY_IMAGE"):
        return name
    name = _default_name()
    if not _exists(engine, name):
        say(f"Building the image {name}. Later runs reuse it.")
        first_step = f"FROM {dependency_image(engine)}\n"
        build_image(engine, name, pack_context(_proxy_files(first_step)), network="none")
    return name


def dependency_image(engine: Engine) -> str:
    """Return the name of the image with the proxy's dependencies; build it if it is missing.

    It is a separate image, so that a change of the proxy's own code needs no download. Raises
    EngineError.
    """
    content = _dependency_files()
    name = f"straybit-proxy-dependencies:{crc32(pack_context(content)):08x}"
    if _exists(engine, name):
        return name
    arguments = {}
    if find_pip() is not None:
        for file, data in _download_dependencies(engine).items():
            content[f"dependencies/{file}"] = data
        arguments["PIP_NO_INDEX"] = "1"
    build_image(engine, name, pack_context(content), arguments=arguments)
    return name


def build_context() -> bytes:
    """Return the `docker build` context of straybit's proxy image, for any architecture.

    The archive is reproducible for a given installation.
    """
    return pack_context(_dependency_files() | _proxy_files(DEPENDENCY_STEPS))


@cache
def _default_name() -> str:
    return f"straybit-proxy:{distribution('straybit').version}-{crc32(build_context()):08x}"


def _exists(engine: Engine, name: str) -> bool:
    return read_labels(engine, name) is not None


def _packages() -> list[str]:
    return [*requirements(PROXY_DEPENDENCIES), *CODECS]


def _dependency_files() -> dict[str, bytes]:
    return {
        "Dockerfile": DEPENDENCY_STEPS.encode(),
        "dependencies/requirements.txt": "\n".join(_packages()).encode(),
    }


def _proxy_files(first_steps: str) -> dict[str, bytes]:
    dockerfile = first_steps + PROXY_STEPS + wire_checks()
    content = {"Dockerfile": dockerfile.encode()}
    packages = package_files("straybit_faults") | package_files("straybit_nodes")  # for its wire
    for path, data in (metadata_files() | packages | wire_files()).items():
        content[f"straybit/{path}"] = data
    return content


def _download_dependencies(engine: Engine) -> dict[str, bytes]:
    """Download the proxy's dependencies as wheels that fit the Python of its base image.

    The base image is pulled if it is missing.
    """
    architecture = engine_architecture(engine)
    run = ["run", "--rm", "--network=none", f"--platform=linux/{architecture}", BASE_IMAGE]
    python = ask_docker(
        [*run, "python3", "-c", "import platform; print(platform.python_version())"],
        budget_s=DOWNLOAD_S,
        what=f"the proxy's base image {BASE_IMAGE} cannot be run",
    )
    return download_wheels(
        _packages(),
        python=python.strip(),
        architecture=architecture,
        what="the proxy's dependencies",
    )
