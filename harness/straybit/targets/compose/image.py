"""The image of the proxy, made from this installation of straybit when it is first needed."""

from __future__ import annotations

import os
from collections.abc import Callable
from importlib.metadata import distribution
from zlib import crc32

from straybit.backends.containers.building import (
    build_image,
    metadata_files,
    pack_context,
    package_files,
    requirements,
)
from straybit.backends.containers.engine import Engine
from straybit.targets.compose.wire_packages import wire_checks, wire_files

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
"""The extra `codecs`. In its own container, the proxy can have them without side effects."""

# Official images have no bytecode for the standard library. Importing the programs writes it.
DOCKERFILE = """\
FROM {base}
RUN useradd --uid 10001 --no-create-home straybit \\
 && (command -v nft || (apt-get update \\
 && apt-get install --yes --no-install-recommends nftables && rm -r /var/lib/apt/lists/*))
RUN pip install --no-cache-dir --root-user-action=ignore {dependencies}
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

    The default image is built if it is missing. Raises EngineError and UnknownWireError.
    """
    if name := os.environ.get("STRAYBIT_PROXY_IMAGE"):
        return name
    context = build_context()
    name = f"straybit-proxy:{distribution('straybit').version}-{crc32(context):08x}"
    if not engine.ask(lambda api: api.images(name), "images cannot be listed"):
        say(f"Building the image {name}. Later runs reuse it.")
        build_image(engine, name, context)
    return name


def build_context() -> bytes:
    """Return the Dockerfile and the proxy's code as a tar archive.

    The archive is reproducible for a given installation.
    """
    packages = [*requirements(PROXY_DEPENDENCIES), *CODECS]
    dependencies = " ".join(f"'{package}'" for package in packages)
    dockerfile = DOCKERFILE.format(base=BASE_IMAGE, dependencies=dependencies) + wire_checks()
    content = {"Dockerfile": dockerfile.encode()}
    for path, data in (metadata_files() | package_files("straybit_faults") | wire_files()).items():
        content[f"straybit/{path}"] = data
    return pack_context(content)
