"""The image of the proxy, made from this installation of straybit when it is first needed."""

from __future__ import annotations

import io
import os
import tarfile
from collections.abc import Callable
from importlib.metadata import distribution
from importlib.resources import files
from pathlib import Path
from zlib import crc32

from straybit.backends.containers.engine import Engine, EngineError

BASE = "python:3.12-slim"
NEEDED = ("aiohttp", "google-crc32c", "hpack", "msgspec", "prometheus-client")
"""What the proxy imports."""

DOCKERFILE = """\
FROM {base}
RUN pip install --no-cache-dir --root-user-action=ignore {needed}
COPY straybit /opt/straybit
RUN python3 -m compileall -q /opt/straybit
ENV PYTHONPATH=/opt/straybit PYTHONUNBUFFERED=1
USER 10001
ENTRYPOINT ["python3", "-P", "-m", "straybit_faults.proxy"]
CMD ["--host", "0.0.0.0"]
"""


def proxy_image(engine: Engine, say: Callable[[str], None]) -> str:
    """Return the image that STRAYBIT_PROXY_IMAGE names, or the one of this version, which is built if it is missing.

    Raises EngineError.
    """
    if name := os.environ.get("STRAYBIT_PROXY_IMAGE"):
        return name
    context = build_context()
    name = f"straybit-proxy:{distribution('straybit').version}-{crc32(context):08x}"
    if not engine.ask(lambda api: api.images(name), "images cannot be listed"):
        say(f"building the image {name}, once")
        steps = engine.ask(
            lambda api: [*api.build(fileobj=io.BytesIO(context), custom_context=True, tag=name, rm=True, decode=True)],
            f"the image {name} cannot be built",
        )
        errors = [step["error"] for step in steps if "error" in step]
        if errors:
            raise EngineError(f"the image {name} cannot be built: {errors[0]}")
    return name


def build_context() -> bytes:
    """Return the Dockerfile and the proxy's code as a tar archive; the same installation gives the same bytes."""
    straybit = distribution("straybit")
    needed = [text for text in straybit.requires or () if text.startswith(NEEDED) and "extra ==" not in text]
    entries = "".join(
        f"{entry.name} = {entry.value}\n" for entry in straybit.entry_points if entry.group == "straybit.wires"
    )
    information = f"straybit/straybit-{straybit.version}.dist-info"
    content = {
        "Dockerfile": DOCKERFILE.format(base=BASE, needed=" ".join(f"'{text}'" for text in needed)).encode(),
        f"{information}/METADATA": f"Name: straybit\nVersion: {straybit.version}\n".encode(),
        f"{information}/entry_points.txt": f"[straybit.wires]\n{entries}".encode(),
    }
    top = Path(str(files("straybit_faults")))
    content |= {f"straybit/{path.relative_to(top.parent)}": path.read_bytes() for path in sorted(top.rglob("*.py"))}
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w") as archive:
        for name, data in content.items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return output.getvalue()
