"""Check what this machine can run:
whether each backend has what it needs, and what to do if not.
"""

from __future__ import annotations

import shutil
import sys
from collections.abc import Iterator, Mapping
from typing import Any

import msgspec

from straybit.backends import BackendError
from straybit.backends.containers.engine import (
    OLDEST_COMPOSE,
    Engine,
    compose_version,
    explain_no_proxies,
    explain_other_clock,
    find_engine,
    is_older,
)
from straybit.backends.containers.images import image_doubts, images

OLDEST_API = "1.41"
"""The API of engine 20.10, the oldest one that was tried."""


class Finding(msgspec.Struct, frozen=True):
    """The result of one check:
    whether it is `ok`, what was found, and what to do about it, if anything.
    """

    backend: str
    what: str
    ok: bool
    seen: str
    help: str = ""


def examine() -> tuple[Finding, ...]:
    """Run all checks. A missing program is reported in the result and raises no exception."""
    return (_python(), *_docker())


def _python() -> Finding:
    seen = ".".join(map(str, sys.version_info[:3]))
    linux = sys.platform == "linux"
    note = (
        ""
        if linux
        else "without epoll the proxy is slower, and a killed harness leaves its processes longer"
    )
    return Finding("process", "python", True, f"{seen} on {sys.platform}", note)


def _docker() -> tuple[Finding, ...]:
    client = shutil.which("docker")
    if client is None:
        return (Finding("docker", "client", False, "no `docker` on the path", "install Docker"),)
    found = [Finding("docker", "client", True, client), _compose()]
    try:
        engine = find_engine(any_clock=True)
    except BackendError as error:
        return (*found, _missing("engine", str(error)))
    try:
        about_engine = (one for one in _engine(engine) if one.backend == "docker" or found[-1].ok)
        return (*found, *about_engine, *_images(engine))
    except BackendError as error:
        return (*found, Finding("docker", "engine", False, str(error), "restart the engine"))
    finally:
        engine.close()


def _missing(what: str, line: str) -> Finding:
    """Split an error message of the backend:
    the problem comes before the last semicolon, the advice after it.
    """
    seen, _, help_ = line.rpartition("; ")
    return Finding("docker", what, False, seen or line, help_ if seen else "")


def _compose() -> Finding:
    try:
        return Finding("docker", "compose plugin", True, compose_version())
    except BackendError as error:
        found = _missing("compose plugin", str(error))
    return msgspec.structs.replace(
        found, help=f"install the compose plugin, version {OLDEST_COMPOSE} or newer"
    )


def _engine(engine: Engine) -> Iterator[Finding]:
    info = engine.info()
    yield _version(engine, info)
    if any("rootless" in option for option in info.get("SecurityOptions") or []):
        limited = bool(info.get("MemoryLimit")) and bool(info.get("PidsLimit"))
        help_ = (
            ""
            if limited
            else "delegate the cgroup controllers memory and pids to your user, or run it as root"
        )
        yield Finding("docker", "rootless", limited, "the engine runs without root", help_)
    if doubt := explain_other_clock(info):
        yield _missing("clock", doubt)
    why = explain_no_proxies(engine)
    works = (
        "`straybit follow` works, but no trials" if doubt else "`straybit follow` and trials work"
    )
    yield Finding("compose", "your own application", not why, why or works)


def _version(engine: Engine, info: Mapping[str, Any]) -> Finding:
    seen = f"{info.get('ServerVersion')} at {engine.host}"
    speaks = engine.version().get("ApiVersion") or ""
    if not is_older(speaks, OLDEST_API):
        return Finding("docker", "engine", True, seen)
    help_ = f"API {OLDEST_API} is the oldest that is supported: install engine 20.10 or newer"
    return Finding("docker", "engine", False, f"{seen} speaks API {speaks}", help_)


def _images(engine: Engine) -> Iterator[Finding]:
    doubts = image_doubts(engine)
    for name in images().values():
        yield Finding("docker", f"image {name}", name not in doubts, doubts.get(name, "there"))
