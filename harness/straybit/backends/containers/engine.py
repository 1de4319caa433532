"""The Docker engine and the compose plugin, with one-line errors that say what to do."""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import urlsplit

import docker
import docker.errors
import msgspec
import requests

from straybit.backends import BackendError, clean_up_on_error
from straybit.backends.threads import HeldBack

OLDEST_COMPOSE = "2.24"
"""The first version in which `configs` can have their content in the file,
and merges leave `networks` unchanged.
"""
ANSWER_S = 20
"""Time limit for an answer.

The engine serialises much of its work, and twenty containers may be waiting.
"""
COMPOSE_S = 120.0
VERSION_S = 20.0
USUAL = "unix:///var/run/docker.sock"


_HINTS = (
    ("no such image", "make it with `straybit image`"),
    (
        "pull access denied",
        "make it with `straybit image`, or name one in STRAYBIT_IMAGE or STRAYBIT_TOXIPROXY_IMAGE",
    ),
    ("manifest unknown", "name one that exists in STRAYBIT_IMAGE or STRAYBIT_TOXIPROXY_IMAGE"),
    (
        "no configuration file provided",
        "go to the folder of the compose file, or name it with --file",
    ),
    ("is unhealthy", "see `docker compose logs`"),
    ("port is already allocated", "stop what listens there, or name another port"),
    ("address already in use", "stop what listens there, or name another port"),
    (
        "no space left on device",
        (
            "the disk is full: make room, "
            "for example with `docker system df` and `docker system prune`"
        ),
    ),
    (
        "could not find an available",
        "the engine has no address range left: remove networks that nobody uses",
    ),
    (
        "cannot restrict inter-container",
        "load the kernel module br_netfilter (`modprobe br_netfilter`)",
    ),
    (
        "permission denied while trying to connect",
        "add yourself to the group that owns the socket, or name another engine in DOCKER_HOST",
    ),
    ("cannot connect to the docker daemon", "start it, or name another in DOCKER_HOST"),
)
"""Errors of the engine and of compose, in lower case, each with advice."""

T = TypeVar("T")


class EngineError(BackendError):
    """The engine or compose is missing, refused, or did not answer; `said` is its own message."""

    def __init__(self, message: str, said: str = "") -> None:
        super().__init__(message)
        self.said = said


class EngineAddress(msgspec.Struct, frozen=True):
    """The address of an engine, its TLS settings,
    and the variables that point a docker client to it.

    `env` replaces variables of a child's environment; None removes one.
    """

    host: str
    tls: docker.TLSConfig | None
    env: dict[str, str | None]


class Engine:
    """A Docker engine's API, through the SDK. Every call may raise EngineError."""

    def __init__(self, client: docker.APIClient, host: str) -> None:
        self.api = client
        self.host = host

    def ask(self, call: Callable[[docker.APIClient], T], what: str) -> T:
        """Call `call` with the SDK's client. `what` is the beginning of the error if it fails."""
        try:
            return call(self.api)
        except docker.errors.NotFound as error:
            raise EngineError(f"{what}: {_said(error)}", "not found") from None
        except (docker.errors.DockerException, requests.RequestException, OSError) as error:
            raise EngineError(_line(what, _said(error)), _said(error)) from None

    def containers(self, label: str) -> list[dict[str, Any]]:
        """Return summaries of the containers with this label (`KEY` or `KEY=VALUE`)."""
        return self.ask(
            lambda api: api.containers(all=True, filters={"label": label}),
            "containers cannot be listed",
        )

    def info(self) -> dict[str, Any]:
        """Return the engine's description of itself."""
        return self.ask(lambda api: api.info(), "the engine's description cannot be read")

    def version(self) -> dict[str, Any]:
        """Return the versions of the engine, its components and its API."""
        return self.ask(lambda api: api.version(), "the engine does not say its version")

    def close(self) -> None:
        """Close the connections."""
        self.api.close()


def find_engine(*, any_clock: bool = False) -> Engine:
    """Return the engine that the user's docker client would use. Raises EngineError with one line.

    An engine on another kernel is refused, unless `any_clock` says that no times are compared.
    """
    place = locate_engine()
    try:
        _check_socket(place.host)
        client = docker.APIClient(
            base_url=place.host, tls=place.tls or False, version="auto", timeout=ANSWER_S
        )
        client.ping()
    except (docker.errors.DockerException, requests.RequestException, OSError) as error:
        raise EngineError(_absent(place.host, _said(error)), _said(error)) from None
    engine = Engine(client, place.host)
    with clean_up_on_error(engine.close):
        if not any_clock and (doubt := explain_other_clock(engine.info())):
            raise EngineError(doubt)
    return engine


def explain_other_clock(info: Mapping[str, Any]) -> str:
    """Return why times in an engine's containers cannot be compared with ours, given its `info`.

    Empty if they can.
    Every kernel counts its monotonic clock from its own boot;
    an engine that does not name its kernel is accepted.
    """
    theirs, ours = str(info.get("KernelVersion") or ""), os.uname().release
    if theirs in ("", ours):
        return ""
    return (
        f"the engine ({info.get('OperatingSystem') or 'of an unknown system'}) runs on the "
        f"kernel {theirs}, "
        f"straybit on {ours}, and times of two kernels cannot be compared; "
        "use an engine on this machine's own kernel, or --backend process"
    )


def explain_no_proxies(engine: Engine) -> str:
    """Return why this engine cannot put proxies into a compose application; empty if it can."""
    if urlsplit(engine.host).hostname not in (None, "localhost", "127.0.0.1", "::1"):
        return (
            "the engine is on another host, where the proxies cannot be reached; run straybit there"
        )
    is_podman = "podman" in str(engine.version()).lower()
    return (
        "Podman has no `links`, which lead services to the proxies; use Docker" if is_podman else ""
    )


def _check_socket(host: str) -> None:
    """Raise OSError if nothing listens on a local socket.

    The SDK would leak its own socket in that case.
    """
    if host.startswith("unix://"):
        with socket.socket(socket.AF_UNIX) as door:
            door.settimeout(ANSWER_S)
            door.connect(host.removeprefix("unix://"))


def locate_engine() -> EngineAddress:
    """Return the address of the engine, chosen as the docker client chooses it. Raises EngineError.

    DOCKER_HOST, with DOCKER_TLS_VERIFY, DOCKER_TLS and DOCKER_CERT_PATH;
    else the context that DOCKER_CONTEXT names;
    else the client's current one, which is the usual socket unless somebody chose another.
    """
    if host := os.environ.get("DOCKER_HOST"):
        return EngineAddress(host, _tls(), {"DOCKER_CONTEXT": None})
    name = os.environ.get("DOCKER_CONTEXT")
    what = f"the docker context {name}" if name else "the current docker context"
    help_ = "`docker context ls` lists the contexts; or name an engine in DOCKER_HOST"
    try:
        context = docker.ContextAPI.get_context(name)
    except Exception as error:  # the SDK raises the bare class for a file that it cannot read
        raise EngineError(f"{what} cannot be read ({_said(error)}); {help_}") from None
    if context is None:
        raise EngineError(f"{what} is not there; {help_}")
    return EngineAddress(
        str(context.Host or USUAL),
        context.TLSConfig,
        {"DOCKER_HOST": None, "DOCKER_CONTEXT": context.Name},
    )


def _tls() -> docker.TLSConfig | None:
    """Return the TLS settings of the environment.

    Unlike in the SDK, certificates alone do not turn TLS on.
    """
    verify = os.environ.get("DOCKER_TLS_VERIFY")
    if not verify and not os.environ.get("DOCKER_TLS"):
        return None
    folder = (
        os.environ.get("DOCKER_CERT_PATH")
        or os.environ.get("DOCKER_CONFIG")
        or str(Path.home() / ".docker")
    )
    own = f"{folder}/cert.pem", f"{folder}/key.pem"
    try:
        return docker.TLSConfig(client_cert=own, ca_cert=f"{folder}/ca.pem", verify=bool(verify))
    except docker.errors.DockerException as error:
        why = " ".join(str(error).split()).partition(". ")[0]
        raise EngineError(
            f"TLS needs ca.pem, cert.pem and key.pem in {folder} (DOCKER_CERT_PATH): {why}"
        ) from None


def compose_version() -> str:
    """Return the compose plugin's version.

    Raises EngineError, also if it is too old; one without a number passes.
    """
    words = ["docker", "compose", "version", "--short"]
    try:
        found = _run(
            words, dict(os.environ), VERSION_S, "the compose plugin does not answer"
        ).strip()
    except EngineError as error:
        if not error.said:
            raise
        why = (
            "no working Docker Compose plugin was found; "
            f"install it, version {OLDEST_COMPOSE} or newer"
        )
        raise EngineError(
            why, error.said
        ) from None  # without the plugin, the client only prints its own help
    if is_older(found, OLDEST_COMPOSE):
        raise EngineError(
            f"the compose plugin is version {found}, "
            f"and {OLDEST_COMPOSE} is the oldest that is supported; "
            "install that or a newer one"
        )
    return found


def is_older(version: str, oldest: str) -> bool:
    """Return whether a version is older than `oldest`, by their first two numbers.

    One without numbers is not.
    """
    found, needed = (
        [int(number) for number in re.findall(r"\d+", text)[:2]] for text in (version, oldest)
    )
    return bool(found) and found < needed


def ask_docker(
    arguments: Sequence[str],
    *,
    env: Mapping[str, str] = {},
    budget_s: float = COMPOSE_S,
    what: str = "",
) -> str:
    """Run the docker client on the engine that `find_engine` finds; return its output.

    Raises EngineError.
    """
    theirs = {**os.environ, **locate_engine().env, **env}
    known = {name: value for name, value in theirs.items() if value is not None}
    return _run(
        ["docker", *arguments], known, budget_s, what or f"docker {' '.join(arguments[:2])} failed"
    )


def _run(words: Sequence[str], env: dict[str, str], budget_s: float, what: str) -> str:
    """Run the docker client in a session of its own, out of Ctrl-C's reach,
    and return its output.
    """
    if shutil.which(words[0]) is None:
        raise EngineError(
            "there is no docker client on the path; install Docker, or run with --backend process"
        )
    nothing, pipe = subprocess.DEVNULL, subprocess.PIPE
    try:
        with ExitStack() as on_error:
            with HeldBack():  # the client may be running before Popen returns
                client = subprocess.Popen(
                    words,
                    env=env,
                    stdin=nothing,
                    stdout=pipe,
                    stderr=pipe,
                    errors="replace",
                    start_new_session=True,
                )
                on_error.callback(_kill, client)
            out, errors = client.communicate(timeout=budget_s)
            on_error.pop_all()
    except subprocess.TimeoutExpired:
        raise EngineError(f"{what}: not finished within {budget_s:g} s") from None
    except OSError as error:
        raise EngineError(f"{what}: {error.strerror}") from None
    if client.returncode:
        said = _last(errors or out)
        raise EngineError(_line(what, said), said)
    return out


def _kill(client: subprocess.Popen[str]) -> None:
    """Kill the client and its plugin, which would go on making containers, and close its pipes."""
    with (
        client,
        suppress(ProcessLookupError, PermissionError),
    ):  # macOS raises the latter if all have ended
        os.killpg(client.pid, signal.SIGKILL)


def _absent(host: str, said: str) -> str:
    if "Not supported URL scheme http+docker" in said:
        return (
            "the Python package docker is too old for requests 2.32 and newer; "
            "run `pip install 'docker>=7.1'`"
        )
    if host.startswith("unix://") and "permission denied" in said.lower():
        why = f"there is a Docker engine at {host}, and this user may not talk to it: "
        return (
            why
            + "add yourself to the group that owns the socket (usually `docker`) and log in again"
        )
    return (
        f"no Docker engine answers at {host}; "
        "start it, or name another in DOCKER_HOST (`straybit doctor` tells more)"
    )


def _line(what: str, said: str) -> str:
    hint = next((f"; {hint}" for words, hint in _HINTS if words in said.lower()), "")
    return f"{what}: {said or 'no reason given'}{hint}"


def _last(text: str) -> str:
    """Return the last line that is not empty, without times, colours and levels."""
    lines = [
        re.sub(r"\x1b\[[0-9;]*m|^time=\S+ level=\w+ msg=", "", line).strip()
        for line in text.splitlines()
    ]
    return next((line for line in reversed(lines) if line), "")


def _said(error: Exception) -> str:
    explanation = error.explanation if isinstance(error, docker.errors.APIError) else None
    return " ".join(str(explanation or error).split())
