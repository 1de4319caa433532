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
from typing import IO, Any, TypeVar
from weakref import WeakSet

import docker
import docker.errors
import msgspec
import requests

from straybit.backends import BackendError
from straybit.backends.containers.details import (
    ContainerDetails,
    ContainerSummary,
    parse_details,
    parse_summary,
)
from straybit.backends.containers.variables import OwnEnvironment, users_environment
from straybit.backends.threads import DeferredSignals
from straybit.inputs.advice import file_option

OLDEST_COMPOSE = "2.24"
"""The first version that has inline `configs`, and leaves `networks` unchanged in a merge."""
MAX_IDLE_CONNECTIONS = 64
"""For each URL. urllib3 logs a warning whenever more requests than that have run at once."""
API_TIMEOUT_S = 20
"""Timeout for one API request.

The engine serialises much of its work, and twenty containers may be waiting.
"""
_PLATFORM = "DOCKER_DEFAULT_PLATFORM"
COMPOSE_TIMEOUT_S = 120.0
"""The default time limit for one run of the docker client."""
VERSION_TIMEOUT_S = 20.0
DEFAULT_HOST = "unix:///var/run/docker.sock"
OWN_CLIENTS: WeakSet[docker.APIClient] = WeakSet()
"""straybit's clients of the SDK. Unlike those of a test, they may reach the original of a copy."""

_NO_RANGE = "the engine has no address range left: remove networks that are not in use"
_HINTS = (
    ("no such image", "build or pull that image"),
    ("pull access denied", "check the image's name, and then build it or run `docker login`"),
    ("manifest unknown", "check the image's tag"),
    (
        "no configuration file provided",
        "go to the folder of the compose file, or name it with {file_option}",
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
    ("could not find an available", _NO_RANGE),
    ("address pools have been fully subnetted", _NO_RANGE),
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
    """The engine or compose is missing, failed, or timed out.

    `reason` is the original message, and `output` is all that a failed docker client printed.
    """

    def __init__(self, message: str, reason: str = "", *, output: str = "") -> None:
        super().__init__(message)
        self.reason = reason
        self.output = output


class EngineAddress(msgspec.Struct, frozen=True):
    """The address of an engine and its TLS settings.

    `env` has the variables that point a docker client to the engine. None unsets a variable.
    """

    host: str
    tls: docker.TLSConfig | None
    env: dict[str, str | None]


class _EngineTls(docker.TLSConfig):
    """TLS settings that hold even if REQUESTS_CA_BUNDLE or CURL_CA_BUNDLE is set.

    requests prefers those variables to the engine's own authority, and would reject the engine.
    """

    def __init__(self, settings: docker.TLSConfig, host: str) -> None:
        super().__init__(settings.cert, settings.ca_cert, settings.verify)
        self._host = host

    def configure_client(self, client: docker.APIClient) -> None:
        super().configure_client(client)
        client.trust_env = False
        client.proxies = requests.utils.get_environ_proxies(self._host)


class Engine:
    """A Docker engine's API, through the SDK. Every call may raise EngineError."""

    def __init__(self, client: docker.APIClient, host: str) -> None:
        self.api = client
        self.host = host
        self.shares_loopback: bool | None = None
        """Whether its published ports are on our loopback; None until that has been tried."""

    def ask(self, call: Callable[[docker.APIClient], T], what: str) -> T:
        """Call `call` with the SDK's client. `what` is the prefix of any error message."""
        try:
            return call(self.api)
        except docker.errors.NotFound as error:
            raise EngineError(f"{what}: {_message_of(error)}", "not found") from None
        except (docker.errors.DockerException, requests.RequestException, OSError) as error:
            raise EngineError(_format_error(what, _message_of(error)), _message_of(error)) from None

    def containers(self, label: str = "") -> list[ContainerSummary]:
        """Return summaries of the containers with this label (`KEY` or `KEY=VALUE`), or of all."""
        filters = {"label": label} if label else {}
        replies = self.ask(
            lambda api: api.containers(all=True, filters=filters), "containers cannot be listed"
        )
        try:
            return [parse_summary(reply) for reply in replies]
        except msgspec.ValidationError as error:
            raise EngineError(f"the list of containers cannot be read: {error}") from None

    def inspect(self, container: str, what: str) -> ContainerDetails:
        """Return the details of the container with this id or name. `what` is as for `ask`."""
        reply = self.ask(lambda api: api.inspect_container(container), what)
        try:
            return parse_details(reply)
        except msgspec.ValidationError as error:
            raise EngineError(f"{what}: {error}") from None

    def info(self) -> dict[str, Any]:
        """Return the engine's description of itself."""
        return self.ask(lambda api: api.info(), "the engine's description cannot be read")

    def version(self) -> dict[str, Any]:
        """Return the versions of the engine, its components and its API."""
        return self.ask(lambda api: api.version(), "the engine does not report its version")

    def is_podman(self) -> bool:
        """Return whether the engine is Podman, which has most of Docker's API."""
        return "podman" in str(self.version()).lower()

    def close(self) -> None:
        """Close the connections."""
        self.api.close()


def find_engine() -> Engine:
    """Return the engine that the user's docker client would use.

    Raises EngineError with one line.
    """
    address = locate_engine()
    try:
        _check_socket(address.host)
        tls = _EngineTls(address.tls, address.host) if address.tls else False
        client = docker.APIClient(
            base_url=address.host,
            tls=tls,
            version="auto",
            timeout=API_TIMEOUT_S,
            max_pool_size=MAX_IDLE_CONNECTIONS,
        )
        if address.host.startswith("unix://"):
            client.trust_env = False  # requests would search the environment for each call
        OWN_CLIENTS.add(client)
        client.ping()
    except (docker.errors.DockerException, requests.RequestException, OSError) as error:
        raise EngineError(_explain_no_connection(address.host, error), _message_of(error)) from None
    return Engine(client, address.host)


def explain_no_proxies(engine: Engine) -> str:
    """Return why this engine cannot create services again behind proxies; empty if it can."""
    if engine.is_podman():
        return "Podman has no `links`, which lead services to the proxies; use Docker"
    return ""


def _check_socket(host: str) -> None:
    """Raise OSError if nothing listens on a local socket.

    The SDK would leak its own socket in that case.
    """
    if host.startswith("unix://"):
        with socket.socket(socket.AF_UNIX) as sock:
            sock.settimeout(API_TIMEOUT_S)
            sock.connect(host.removeprefix("unix://"))


def locate_engine() -> EngineAddress:
    """Return the address of the engine, chosen as the docker client chooses it. Raises EngineError.

    In order of precedence:

    1. DOCKER_HOST, with DOCKER_TLS_VERIFY, DOCKER_TLS and DOCKER_CERT_PATH.
    2. The context that DOCKER_CONTEXT names.
    3. The client's current context, which is the local socket by default.
    """
    environment = users_environment()
    if host := environment.get("DOCKER_HOST"):
        return EngineAddress(host, _tls_from(environment), {"DOCKER_CONTEXT": None})
    name = environment.get("DOCKER_CONTEXT")
    what = f"the docker context {name}" if name else "the current docker context"
    advice = "`docker context ls` lists the contexts; or name an engine in DOCKER_HOST"
    try:
        context = docker.ContextAPI.get_context(name)
    except Exception as error:  # the SDK raises the bare class for a file that it cannot read
        raise EngineError(f"{what} cannot be read ({_message_of(error)}); {advice}") from None
    if context is None:
        raise EngineError(f"{what} does not exist; {advice}")
    return EngineAddress(
        str(context.Host or DEFAULT_HOST),
        context.TLSConfig,
        {"DOCKER_HOST": None, "DOCKER_CONTEXT": context.Name},
    )


def _tls_from(environment: Mapping[str, str]) -> docker.TLSConfig | None:
    """Return the TLS settings of the environment.

    Unlike in the SDK, certificates alone do not turn TLS on.
    """
    verify = environment.get("DOCKER_TLS_VERIFY")
    if not verify and not environment.get("DOCKER_TLS"):
        return None
    folder = (
        environment.get("DOCKER_CERT_PATH")
        or environment.get("DOCKER_CONFIG")
        or str(Path.home() / ".docker")
    )
    client_cert = f"{folder}/cert.pem", f"{folder}/key.pem"
    try:
        return docker.TLSConfig(
            client_cert=client_cert, ca_cert=f"{folder}/ca.pem", verify=bool(verify)
        )
    except docker.errors.DockerException as error:
        first_sentence = " ".join(str(error).split()).partition(". ")[0]
        raise EngineError(
            f"TLS needs ca.pem, cert.pem and key.pem in {folder} (DOCKER_CERT_PATH): "
            f"{first_sentence}"
        ) from None


def compose_version() -> str:
    """Return the compose plugin's version.

    Raises EngineError if the plugin is missing or too old. A version without numbers is accepted.
    """
    argv = ["docker", "compose", "version", "--short"]
    try:
        output = _run_client(
            argv, users_environment(), VERSION_TIMEOUT_S, "the compose plugin does not answer"
        )
    except EngineError as error:
        if not error.reason:
            raise
        # Without the plugin, the client only prints its own help, which explains nothing.
        message = (
            "no working Docker Compose plugin was found; "
            f"install it, version {OLDEST_COMPOSE} or newer"
        )
        raise EngineError(message, error.reason) from None
    version = output.strip()
    if is_older(version, OLDEST_COMPOSE):
        raise EngineError(
            f"the compose plugin is version {version}, "
            f"and {OLDEST_COMPOSE} is the oldest that is supported; "
            "install that or a newer one"
        )
    return version


def is_older(version: str, oldest: str) -> bool:
    """Return whether `version` is older than `oldest`, by major and minor number.

    Return False if `version` contains no numbers.
    """
    numbers = _major_and_minor(version)
    return bool(numbers) and numbers < _major_and_minor(oldest)


def _major_and_minor(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)[:2]]


def ask_docker(
    arguments: Sequence[str],
    *,
    env: Mapping[str, str] = {},
    budget_s: float = COMPOSE_TIMEOUT_S,
    what: str = "",
    stdin: IO[bytes] | None = None,
) -> str:
    """Run the docker client on the engine that `find_engine` finds; return its output.

    Raises EngineError.
    """
    what = what or f"docker {' '.join(arguments[:2])} failed"
    variables = _compose_environment(env) if "compose" in arguments[:1] else client_environment(env)
    return _run_client(["docker", *arguments], variables, budget_s, what, stdin)


def run_docker_script(script: str, *, env: Mapping[str, str], budget_s: float, what: str) -> None:
    """Run a script of `sh` whose docker clients use the same engine. Raises EngineError."""
    _run_client(["sh", "-c", script], _compose_environment(env), budget_s, what)


def _compose_environment(extra: Mapping[str, str]) -> OwnEnvironment:
    variables = client_environment(extra)
    if platform := os.environ.get(_PLATFORM):
        variables[_PLATFORM] = platform
    return variables


def client_environment(extra: Mapping[str, str] = {}) -> OwnEnvironment:
    """Return the variables with which the docker client uses the engine of `find_engine`.

    straybit's own images are for the engine's architecture, so only compose gets another platform.
    """
    return users_environment({**locate_engine().env, _PLATFORM: None, **extra})


def _run_client(
    argv: Sequence[str],
    env: dict[str, str],
    budget_s: float,
    what: str,
    stdin: IO[bytes] | None = None,
) -> str:
    """Run the docker client and return its output. Ctrl-C does not reach it directly."""
    if shutil.which(argv[0]) is None:
        raise EngineError("there is no docker client on the path; install Docker")
    try:
        with ExitStack() as on_error:
            with DeferredSignals():  # the client may be running before Popen returns
                client = subprocess.Popen(
                    argv,
                    env=env,
                    stdin=stdin or subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.PIPE,
                    errors="replace",
                    start_new_session=True,
                )
                on_error.callback(_kill, client)
            stdout, stderr = client.communicate(timeout=budget_s)
            on_error.pop_all()
    except subprocess.TimeoutExpired:
        raise EngineError(f"{what}: not finished within {budget_s:g} s") from None
    except OSError as error:
        raise EngineError(f"{what}: {error.strerror}") from None
    if client.returncode:
        reason = last_error_line(stderr or stdout)
        raise EngineError(_format_error(what, reason), reason, output=stdout + stderr)
    return stdout


def _kill(client: subprocess.Popen[str]) -> None:
    """Kill the client's process group, so that compose stops creating containers too."""
    # macOS raises PermissionError if every process of the group has exited.
    with client, suppress(ProcessLookupError, PermissionError):
        os.killpg(client.pid, signal.SIGKILL)


def _explain_no_connection(host: str, error: Exception) -> str:
    for cause in (error, error.__cause__):
        if isinstance(cause, docker.errors.APIError):
            return f"the Docker engine at {host} answers with an error: {_message_of(cause)}"
    reason = _message_of(error)
    if "Not supported URL scheme http+docker" in reason:
        return (
            "the Python package docker is too old for requests 2.32 and newer; "
            "run `pip install 'docker>=7.1'`"
        )
    if host.startswith("unix://") and "permission denied" in reason.lower():
        return (
            f"there is a Docker engine at {host}, but this user may not access it: "
            "add yourself to the group that owns the socket (usually `docker`) and log in again"
        )
    if "SSLError" in reason:
        return (
            f"the TLS handshake with the Docker engine at {host} failed; "
            "check that DOCKER_CERT_PATH has its certificates, and that they name this host"
        )
    return (
        f"no Docker engine answers at {host}; "
        "start it, or name another in DOCKER_HOST (`straybit doctor` has details)"
    )


def _format_error(what: str, reason: str) -> str:
    """Return one line that says what failed, why, and what to do if that is known."""
    message = f"{what}: {reason or 'no reason given'}"
    for pattern, hint in _HINTS:
        if pattern in reason.lower():
            return f"{message}; {hint.format(file_option=file_option())}"
    return message


def last_error_line(text: str) -> str:
    """Return the last line that is not empty, without colours, timestamp and log level."""
    for line in reversed(text.splitlines()):
        if re.match(r"(See|Run) 'docker run --help'", line):
            continue  # the client adds this to the engine's error
        if plain := re.sub(r"\x1b\[[0-9;]*m|^time=\S+ level=\w+ msg=", "", line).strip():
            return plain
    return ""


def _message_of(error: Exception) -> str:
    explanation = error.explanation if isinstance(error, docker.errors.APIError) else None
    return " ".join(str(explanation or error).split())
