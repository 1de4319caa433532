"""Find the bind mounts of a compose file that are empty because the engine lacks our files.

An engine looks for the source of a bind mount on its own host, and silently creates a folder there
if it finds none. The service then fails in a way of its own, or runs without its settings.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.targets.compose.description.links import Model

MAX_SOURCES = 20
"""No more are checked, since each takes a container."""


def bind_mounts_of(service: Model) -> dict[str, Model]:
    """Return the bind mounts of a service, by their mount points."""
    mounts = service.get("volumes") or ()
    return {mount["target"].rstrip("/"): mount for mount in mounts if mount["type"] == "bind"}


def explain_missing_mounts(model: Model, image: str) -> str:
    """Name the first source of a bind mount that the engine lacks; return "" if there is none."""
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
    """Yield the source and the service of each bind mount that is not empty here."""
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
    """Return whether a path on the engine's host is missing, or an empty folder."""
    # Unlike --volume, --mount creates nothing.
    mount = f'--mount=type=bind,"source={source}",target=/mounted,readonly'
    run = ["run", "--rm", "--network=none", "--cap-drop=ALL", mount, "--entrypoint=find", image]
    try:
        return bool(ask_docker([*run, "/mounted", "-maxdepth", "0", "-type", "d", "-empty"]))
    except EngineError as error:
        return "source path does not exist" in error.reason


def describe_tmpfs_move(service: str, folder: str) -> str:
    """Like `describe_move`. `docker compose cp` cannot read a tmpfs, and a stop empties it."""
    return (
        f"Remove its tmpfs, too. That loses what is in {folder} now, "
        f"so first save that with a command inside {service}, while it still runs"
    )


def describe_move(service: str, folder: str) -> str:
    """Say how the files in a container's folder get into a new volume there."""
    save, restore = _copy_commands(service, folder)
    return f"Run `{save}` before the next `up`, and `{restore}` after it"


def describe_database_move(service: str, folder: str) -> str:
    """Like `describe_move`. A database must not be open during either copy."""
    name = shlex.quote(service)
    save, restore = _copy_commands(service, folder)
    return (
        f"Before the next `up`, run `docker compose stop {name}` and `{save}`. "
        f"Save any other folder of {service} now, too. Then replace its container with "
        f"`docker compose create {name}`, and run `{restore}`"
    )


def _copy_commands(service: str, folder: str) -> tuple[str, str]:
    """Each folder is saved under its own name, since a second one would land inside the first."""
    place = shlex.quote(f"{service}:{folder}")
    saved = re.sub(r"\W+", "-", f"saved-{service}-{folder}")
    return f"docker compose cp -a {place} {saved}", f"docker compose cp -a {saved}/. {place}"
