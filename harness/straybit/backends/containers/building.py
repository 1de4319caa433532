"""Build images from this installation of straybit, which needs no checkout."""

from __future__ import annotations

import io
import re
import tarfile
from collections.abc import Mapping
from importlib.metadata import distribution
from importlib.resources import files
from pathlib import Path
from typing import Any

from docker import APIClient

from straybit.backends.containers.engine import Engine, EngineError

MAX_ERROR_LINES = 3
"""Lines of a failed build's output to include in the error."""


def requirements(names: tuple[str, ...]) -> list[str]:
    """Return straybit's requirements for these packages, with their version ranges."""
    declared = distribution("straybit").requires or ()
    return [text for text in declared if text.startswith(names) and "extra ==" not in text]


def package_files(package: str) -> dict[str, bytes]:
    """Return the modules of an installed package, by their paths in a wheel."""
    top = Path(str(files(package)))
    return {
        path.relative_to(top.parent).as_posix(): path.read_bytes()
        for path in sorted(top.rglob("*.py"))
    }


def metadata_folder() -> str:
    """Return the name of straybit's `.dist-info` folder."""
    return f"straybit-{distribution('straybit').version}.dist-info"


def metadata_files() -> dict[str, bytes]:
    """Return straybit's name, version and wires, by their paths in a wheel."""
    straybit = distribution("straybit")
    wires = "".join(
        f"{entry.name} = {entry.value}\n"
        for entry in straybit.entry_points.select(group="straybit.wires")
    )
    description = f"Metadata-Version: 2.1\nName: straybit\nVersion: {straybit.version}\n"
    return {
        f"{metadata_folder()}/METADATA": description.encode(),
        f"{metadata_folder()}/entry_points.txt": f"[straybit.wires]\n{wires}".encode(),
    }


def pack_context(content: Mapping[str, bytes]) -> bytes:
    """Return these files as a tar archive; the same files give the same bytes."""
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode="w") as archive:
        for name, data in content.items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return output.getvalue()


def engine_architecture(engine: Engine) -> str:
    """Return the engine's architecture under Docker's name, such as `arm64`.

    Raises EngineError, also if the engine does not run Linux containers.
    """
    version = engine.version()
    if version["Os"] != "linux":
        raise EngineError(
            f"the engine runs {version['Os']} containers; switch it to Linux containers"
        )
    return str(version["Arch"])


def build_image(
    engine: Engine,
    name: str,
    context: bytes,
    *,
    arguments: Mapping[str, str] = {},
    network: str | None = None,
) -> None:
    """Build the image `name` from a tar archive, with these build arguments. Raises EngineError."""
    failure = f"the image {name} cannot be built"
    # Otherwise the engine would use a base image that was once pulled for another architecture.
    platform = f"linux/{engine_architecture(engine)}"

    def build(api: APIClient) -> list[dict[str, Any]]:
        steps = api.build(
            fileobj=io.BytesIO(context),
            custom_context=True,
            tag=name,
            buildargs=dict(arguments),
            network_mode=network,
            platform=platform,
            rm=True,
            forcerm=True,
            decode=True,
        )
        return list(steps)

    steps = engine.ask(build, failure)
    # Newer engines deprecate `error` in favour of `errorDetail`.
    messages = [step.get("error") or step.get("errorDetail", {}).get("message") for step in steps]
    errors = [message for message in messages if message]
    if not errors:
        return
    output = "".join(step.get("stream", "") for step in steps)
    error_lines = re.findall(r"ERROR[^\r\n]*", output)
    raise EngineError("; ".join([f"{failure}: {errors[0]}", *error_lines[-MAX_ERROR_LINES:]]))
