"""Put the connections, the programs and the docker clients of this process under a guard.

Each hook is installed once, and does nothing while no guard is active.
"""

from __future__ import annotations

import errno
import os
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache, partial, wraps
from typing import Any, Protocol

import docker
import docker.errors
import requests

from straybit.backends.containers.engine import OWN_CLIENTS
from straybit.backends.containers.variables import OwnEnvironment, changed
from straybit.targets.compose.copying.guard.rules import Request


class Checks(Protocol):
    """The interface of an object that keeps this process from reaching the original application."""

    @property
    def variables(self) -> Mapping[str, str | None]:
        """The environment variables that send Docker clients through a filtering socket.

        That socket refuses the requests that would touch the original application.
        """

    def explain_refused_request(self, request: Request, body: bytes) -> str:
        """Return why a test may not send a request to the Docker API, or an empty string."""

    def explain_refused_address(self, host: str, port: int) -> str:
        """Return why a test may not connect to a host and port, or an empty string."""

    def start_program(self, start: Callable[[], None]) -> None:
        """Start a child process with `start`, so that it cannot connect to the original's ports."""


_active: list[Checks] = []


@contextmanager
def intercepting(checks: Checks) -> Iterator[None]:
    """In the block, keep connections, child processes and Docker requests off the original.

    This applies to all threads of the process.
    """
    _install_hooks()
    _active.append(checks)
    try:
        yield
    finally:
        _active.remove(checks)


def explain_refused_request(request: Request, body: bytes) -> str:
    """Return why a test may not send a request to the Docker API, or an empty string.

    Every active guard of an original application is asked, since a Docker client may outlive the
    guard for which it was made.
    """
    reasons = (checks.explain_refused_request(request, body) for checks in _active[:])
    return next(filter(None, reasons), "")


@cache
def _install_hooks() -> None:
    sys.addaudithook(_audit)
    subprocess.Popen.__init__ = _guard_programs(subprocess.Popen.__init__)  # type: ignore[method-assign]
    os.system = _guard_system(os.system)
    docker.APIClient.send = _send  # type: ignore[method-assign, assignment]


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    """Refuse socket connections to the original application, as a hook for `sys.addaudithook`.

    DNS lookups are refused, too, since some libraries, such as psycopg, resolve a name in Python
    and connect in C.
    """
    if not _active:
        return
    if event in ("socket.connect", "socket.sendto"):
        address = arguments[1]
    elif event == "socket.getaddrinfo":
        address = arguments
    else:
        return
    if not isinstance(address, tuple):  # the path of a Unix socket
        return
    host, port = address[:2]
    if isinstance(host, str | bytes) and str(port).isdecimal():
        for checks in _active[:]:
            if reason := checks.explain_refused_address(os.fsdecode(host), int(port)):
                raise ConnectionRefusedError(errno.ECONNREFUSED, reason)


def _guard_programs(initialize: Callable[..., None]) -> Callable[..., None]:
    """Wrap `Popen.__init__`, so that a test's child processes cannot reach the original.

    An explicit `env` is changed, too, since a test may have built it before the protection began.
    """

    @wraps(initialize)
    def guarded(*arguments: Any, **options: Any) -> None:  # noqa: ANN401 - those of Popen
        environment = options.get("env")
        innermost = _active[-1:]
        if not innermost or isinstance(environment, OwnEnvironment):
            initialize(*arguments, **options)
            return
        if environment is not None:
            options["env"] = changed(environment, innermost[0].variables)
        innermost[0].start_program(partial(initialize, *arguments, **options))

    return guarded


def _guard_system(system: Callable[..., int]) -> Callable[..., int]:
    @wraps(system)
    def guarded(command: str) -> int:
        if not _active:
            return system(command)
        code = subprocess.call(command, shell=True)
        return code << 8 if code >= 0 else -code  # as `wait` reports an exit or a signal

    return guarded


def _send(
    client: docker.APIClient,
    prepared: requests.PreparedRequest,
    **options: Any,  # noqa: ANN401 - those of requests
) -> requests.Response:
    """Send a request of the Docker SDK, unless it would touch the original application.

    A client of the SDK that a module has made on import does not follow DOCKER_HOST.
    """
    if _active and client not in OWN_CLIENTS:
        request = Request.parse(prepared.method or "", prepared.url or "")
        body = prepared.body if request.has_settings and prepared.body else b""
        if reason := explain_refused_request(request, os.fsencode(body)):
            raise docker.errors.APIError(reason)
    return requests.Session.send(client, prepared, **options)
