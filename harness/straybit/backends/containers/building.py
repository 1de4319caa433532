"""Build images from this installation of straybit, which needs no checkout."""

from __future__ import annotations

import io
import re
import tarfile
from collections.abc import Mapping
from importlib.metadata import distribution
from importlib.resources import files
from pathlib import Path
from tempfile import TemporaryFile

from tenacity import retry, retry_if_exception, stop_after_attempt

from straybit.backends.containers.engine import Engine, EngineError, ask_docker

MAX_ERROR_LINES = 3
"""Lines of a failed build's output to include in the error."""
BUILD_S = 1200.0
"""Time limit for one build, which may have to download its base image."""
MAX_BUILD_ATTEMPTS = 3
"""Number of attempts if other processes create an image of the same name at the same moment."""

_BUILD_SETTINGS = {
    "BUILDKIT_PROGRESS": "plain",
    "BUILDX_BUILDER": "",  # another builder would neither see the engine's images nor add to them
    "BUILDX_NO_DEFAULT_ATTESTATIONS": "1",  # they give every build another image ID
}
_ERROR_LINE = re.compile(r"^(?:#\d+ [\d.]+ )?((?:ERROR|E):[^\r\n]*)", re.MULTILINE)
"""An error of the builder, pip or apt. BuildKit puts a step's number and time before its output."""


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


def _is_name_conflict(error: BaseException) -> bool:
    return isinstance(error, EngineError) and "already exists" in str(error)


@retry(
    retry=retry_if_exception(_is_name_conflict),
    stop=stop_after_attempt(MAX_BUILD_ATTEMPTS),
    reraise=True,
)
def build_image(
    engine: Engine,
    name: str,
    context: bytes,
    *,
    arguments: Mapping[str, str] = {},
    network: str | None = None,
) -> None:
    """Build the image `name` from a tar archive, with these build arguments. Raises EngineError.

    The docker client builds it. The SDK has no BuildKit, and fails if any of the user's logins has
    expired, even one that the build does not need (docker-py issue 3379).

    If two builds of one name finish together, the engine may refuse one. That build is repeated
    from the cache, because the other image may have different content.
    """
    failure = f"the image {name} cannot be built"
    # Otherwise the engine would use a base image that was once pulled for another architecture.
    platform = f"linux/{engine_architecture(engine)}"
    command = ["build", "--force-rm", f"--tag={name}", f"--platform={platform}"]
    command += [f"--build-arg={key}={value}" for key, value in arguments.items()]
    if network:
        command.append(f"--network={network}")
    env = dict(_BUILD_SETTINGS)
    if engine.is_podman():
        env["DOCKER_BUILDKIT"] = "0"
    with TemporaryFile() as archive:
        archive.write(context)
        archive.seek(0)
        try:
            ask_docker([*command, "-"], env=env, budget_s=BUILD_S, what=failure, stdin=archive)
        except EngineError as error:
            if error_lines := _error_lines(error.output):
                raise EngineError(f"{failure}: {'; '.join(error_lines)}", error.reason) from None
            raise


def _error_lines(output: str) -> list[str]:
    """Return the last errors in the output of a build, each of them once."""
    plain = re.sub(r"\x1b\[[0-9;]*m", "", output)
    lines = list(dict.fromkeys(_ERROR_LINE.findall(plain)))
    return lines[-MAX_ERROR_LINES:]
