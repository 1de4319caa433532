"""The guard that keeps a test on a copy from reaching the user's own application."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from functools import cached_property

from straybit.backends.containers.variables import overriding
from straybit.targets.announce import announce
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.original_access import is_reading_original
from straybit.targets.compose.copying.guard import interception
from straybit.targets.compose.copying.guard.engine_socket import engine_socket
from straybit.targets.compose.copying.guard.inventory import read_property
from straybit.targets.compose.copying.guard.landlock import ConfinedThread
from straybit.targets.compose.copying.guard.ports import OriginalPorts, read_ports
from straybit.targets.compose.copying.guard.rules import Property, Request

_OF_OTHER_ENGINES = ("DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH")


class OriginalGuard:
    """Blocks a test's connections and Docker requests that would reach the original application.

    It is thread-safe. Call `close`.
    """

    def __init__(self, original: Application) -> None:
        self._original = original
        self._lock = threading.RLock()
        self._block_count = 0
        self._activation = ExitStack()
        self._cleanup = ExitStack()
        self._ports = OriginalPorts(published={}, services={})
        self._property: Property | None = None
        self._threads: dict[frozenset[int], ConfinedThread | None] = {}
        self._has_confined = False

    @contextmanager
    def active(self) -> Iterator[None]:
        """Keep all threads from reaching the original application during the `with` block.

        Blocks may overlap. Raises EngineError.
        """
        with self._lock:
            if not self._block_count:
                self._ports = read_ports(self._original)
                self._property = None
                self._has_confined = False
                self._activation.enter_context(overriding(self.variables))
                self._activation.enter_context(interception.intercepting(self))
            self._block_count += 1
        try:
            yield
        finally:
            with self._lock:
                self._block_count -= 1
                if not self._block_count:
                    self._activation.close()

    def close(self) -> None:
        """Stop guarding the original application against tests, and free what that has needed.

        That is the socket that filters Docker requests, and the threads that start child processes
        with the original's ports blocked.
        """
        self._cleanup.close()

    def describe_ways(self) -> str:
        """Return advice on reaching the copy, if a child process was denied the original's ports.

        Only the latest `with` block of `active` counts.
        """
        return self._ports.describe_ways() if self._has_confined else ""

    @cached_property
    def variables(self) -> Mapping[str, str | None]:
        """The environment variables that send Docker clients through a filtering socket.

        That socket refuses the requests that would touch the original application.
        """
        socket = engine_socket(self._original.engine.host, interception.explain_refused_request)
        host = self._cleanup.enter_context(socket)
        return {"DOCKER_HOST": host, **dict.fromkeys(_OF_OTHER_ENGINES)}

    def explain_refused_request(self, request: Request, body: bytes) -> str:
        """Return why a test may not send a request to the Docker API, or an empty string."""
        with self._lock:
            if (owned := self._property) is None:
                owned = self._property = read_property(self._original)
        return owned.explain_refusal(request, body)

    def explain_refused_address(self, host: str, port: int) -> str:
        """Return why a test may not connect to a host and port, or an empty string."""
        ports = self._ports
        if is_reading_original():
            ports = replace(ports, services={})
        return ports.explain_refusal(host, port)

    def start_program(self, start: Callable[[], None]) -> None:
        """Start a child process with `start`, so that it cannot connect to the original's ports."""
        ports = frozenset(self._ports.published)
        with self._lock:
            if ports and ports not in self._threads:
                self._threads[ports] = self._confine(ports)
        if thread := self._threads.get(ports):
            self._has_confined = True
            thread.call(start)
        else:
            start()

    def _confine(self, ports: frozenset[int]) -> ConfinedThread | None:
        try:
            return self._cleanup.enter_context(closing(ConfinedThread(ports)))
        except OSError:
            numbers = ", ".join(map(str, sorted(ports)))
            announce(
                "A program that a test starts can still connect to the ports of your own "
                f"application: {numbers}. Refusing that needs Linux 6.7 with Landlock."
            )
            return None
