"""Find the bind mounts of a compose file that are empty because the engine lacks our files.

An engine looks for the source of a bind mount on its own host, and silently creates a folder there
if it finds none. The service then fails in a way of its own, or runs without its settings.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path, PurePosixPath

from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.targets.compose.description.links import Model

MAX_SOURCES = 20
"""How many bind mounts are checked at most, since each check takes a container."""


def list_granted_files(service: Model) -> Iterator[str]:
    """Yield the path at which a service has each of its `configs` and `secrets`."""
    for kind, folder in (("configs", "/"), ("secrets", "/run/secrets")):
        for grant in service.get(kind) or ():
            yield str(PurePosixPath(folder, grant.get("target") or grant["source"]))


def explain_missing_mounts(model: Model, image: str) -> str:
    """Return a message on the first bind-mounted path that Docker's host lacks, or else ""."""
    services = dict(_sources_with_content(model))
    for source in list(services)[:MAX_SOURCES]:
        if engine_lacks(source, image):
            return (
                f"The Docker engine does not see this machine's files, so {services[source]} gets "
                f"an empty folder in place of {source}. Copy the files into the image, "
                "or put them in `configs` with `content`."
            )
    return ""


def _sources_with_content(model: Model) -> Iterator[tuple[Path, str]]:
    """Yield the host path and the service of each bind mount whose source is not empty.

    This looks on the machine that runs straybit, which need not be Docker's host.
    """
    for name, service in model["services"].items():
        mounts = service.get("volumes") or ()
        sources = [mount["source"] for mount in mounts if mount["type"] == "bind"]
        for kind in ("configs", "secrets"):  # compose mounts those that come from a file
            for reference in service.get(kind) or ():
                if file := model.get(kind, {}).get(reference["source"], {}).get("file"):
                    sources.append(file)
        for source in map(Path, sources):
            if _has_content(source):
                yield source, name


def _has_content(path: Path) -> bool:
    try:
        return path.is_file() or any(path.iterdir())
    except OSError:
        return False


def engine_lacks(source: Path, image: str) -> bool:
    """Return whether a bind mount's source is missing or an empty folder on Docker's host."""
    # Unlike --volume, --mount creates nothing.
    mount = f'--mount=type=bind,"source={source}",target=/mounted,readonly'
    run = ["run", "--rm", "--network=none", "--cap-drop=ALL", mount, "--entrypoint=find", image]
    try:
        return bool(ask_docker([*run, "/mounted", "-maxdepth", "0", "-type", "d", "-empty"]))
    except EngineError as error:
        return "source path does not exist" in error.reason


def describe_move(service: str, folder: str) -> str:
    """Return a sentence that refers the user to the steps for moving a folder into a new mount."""
    return f'The steps under "Before the next `up`" move {folder} of {service} into it'
