"""Check whether this machine has what each backend needs, and say what to do if not."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import msgspec

from straybit.backends import BackendError
from straybit.backends.containers.engine import (
    OLDEST_COMPOSE,
    Engine,
    compose_version,
    find_engine,
    is_older,
)
from straybit.backends.containers.images import image_problems, images

OLDEST_API = "1.41"
"""The API of engine 20.10, the oldest one that was tested."""


class Finding(msgspec.Struct, frozen=True):
    """The result of one check. `seen` is what was found, and `help` any advice.

    A check that was not `tried` is not `ok` either.
    """

    backend: str
    what: str
    ok: bool
    seen: str
    help: str = ""
    tried: bool = True


def untried(backend: str, what: str, obstacles: Sequence[Finding]) -> Finding:
    """Return the finding for a check that these failed checks prevent."""
    needed = " and the ".join(obstacle.what for obstacle in obstacles)
    return Finding(backend, what, False, f"it needs the {needed}", tried=False)


EngineCheck = Callable[[Engine], Finding]


def examine(*extra_checks: EngineCheck) -> tuple[Finding, ...]:
    """Check what is installed. A missing program is reported, and raises no exception."""
    return (check_python(), *_check_docker(extra_checks))


def check_python() -> Finding:
    """Return the finding on this interpreter, which is all that processes need."""
    version = ".".join(map(str, sys.version_info[:3]))
    note = ""
    if sys.platform != "linux":
        note = "without epoll the proxy is slower, and services outlive a killed straybit longer"
    return Finding("process", "python", True, f"{version} on {sys.platform}", note)


def _check_docker(extra_checks: Sequence[EngineCheck]) -> tuple[Finding, ...]:
    client = shutil.which("docker")
    if client is None:
        return (Finding("docker", "client", False, "no `docker` on the path", "install Docker"),)
    compose = _check_compose()
    findings = [Finding("docker", "client", True, client), compose]
    try:
        engine = find_engine()
    except BackendError as error:
        return (*findings, _failure_from("engine", str(error)))
    try:
        engine_findings = [*_check_engine(engine), *(check(engine) for check in extra_checks)]
        return (*findings, *engine_findings, *_check_images(engine))
    except BackendError as error:
        return (*findings, Finding("docker", "engine", False, str(error), "restart the engine"))
    finally:
        engine.close()


def _failure_from(what: str, message: str) -> Finding:
    """Return the failed check for an error message of the form `PROBLEM; ADVICE`."""
    problem, _, advice = message.rpartition("; ")
    if not problem:
        return Finding("docker", what, False, message)
    return Finding("docker", what, False, problem, advice)


def _check_compose() -> Finding:
    try:
        return Finding("docker", "compose plugin", True, compose_version())
    except BackendError as error:
        failure = _failure_from("compose plugin", str(error))
    return msgspec.structs.replace(
        failure, help=f"install the compose plugin, version {OLDEST_COMPOSE} or newer"
    )


def _check_engine(engine: Engine) -> Iterator[Finding]:
    info = engine.info()
    yield _check_version(engine, info)
    security_options = info.get("SecurityOptions") or []
    if any("rootless" in option for option in security_options):
        yield _check_rootless(info)


def _check_rootless(info: Mapping[str, Any]) -> Finding:
    has_limits = bool(info.get("MemoryLimit") and info.get("PidsLimit"))
    advice = ""
    if not has_limits:
        advice = "delegate the cgroup controllers memory and pids to your user, or run it as root"
    return Finding("docker", "rootless", has_limits, "the engine runs without root", advice)


def _check_version(engine: Engine, info: Mapping[str, Any]) -> Finding:
    description = f"{info.get('ServerVersion')} at {engine.host}"
    api_version = engine.version().get("ApiVersion") or ""
    if not is_older(api_version, OLDEST_API):
        return Finding("docker", "engine", True, description)
    advice = f"API {OLDEST_API} is the oldest that is supported: install engine 20.10 or newer"
    return Finding("docker", "engine", False, f"{description} has API {api_version}", advice)


def _check_images(engine: Engine) -> Iterator[Finding]:
    problems = image_problems(engine)
    for name in images().values():
        yield Finding("docker", f"image {name}", name not in problems, problems.get(name, "there"))
