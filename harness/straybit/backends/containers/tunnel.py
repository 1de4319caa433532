"""Ports on this machine's loopback that lead to those of an engine elsewhere.

The connections travel over the standard input and output of a container on the engine's network.
So they take the way of the engine's API, with its TLS, and nothing new listens on any network.
The container exits when its input ends, even if this process is killed.
"""

from __future__ import annotations

import asyncio
import inspect
import secrets
import socket
import subprocess
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from tempfile import TemporaryFile
from typing import TypeVar

from straybit.backends import clean_up_on_error
from straybit.backends.containers import multiplexer
from straybit.backends.containers.engine import EngineError, client_environment, last_error_line
from straybit.backends.containers.forwarder import CAN_RESERVE, reserve_port
from straybit.backends.containers.multiplexer import Multiplexer, reset
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.containers.route import HOST, PortRoute

START_TIMEOUT_S = 60.0
EXIT_TIMEOUT_S = 10.0
PING_INTERVAL_S = 0.1
STALL_S = 2.0
"""A silence this long is reported, because clients may have timed out."""
MAX_SILENCE_S = 15.0
"""After a silence this long, the tunnel is given up."""
MAX_CONNECTIONS = 1000
"""The far end may have no more than 1024 open files."""

T = TypeVar("T")


def open_tunnel(image: str, *, container: str = "") -> PortTunnel:
    """Start a tunnel in any image that has Python 3.11 or newer. Raises EngineError.

    With `container`, its far end is in that container's network instead of the engine's.
    """
    # An engine that remaps users allows its own network only with --userns.
    network = ["--network=host", "--userns=host"]
    if container:
        network = [f"--network=container:{container}"]
    name = f"straybit-tunnel-{secrets.token_hex(4)}"
    python = [
        *("docker", "run", "--rm", "--interactive", f"--name={name}"),
        *(f"--label={RUN}={name}", f"--label={OWNER}={this_owner()}"),
        *network,
        "--log-driver=none",  # its output has the application's traffic
        *("--user=65534", "--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges"),
        *("--workdir=/", "--entrypoint=python3", image),
    ]
    return PortTunnel(python, client_environment())


def open_tunnel_in(container: str) -> PortTunnel:
    """Start a tunnel as a process of a running container that has Python. Raises EngineError."""
    python = ["docker", "exec", "--interactive", container, "python3"]
    return PortTunnel(python, client_environment())


class PortTunnel(PortRoute):
    """A tunnel whose far end runs in the interpreter that `python` starts. Thread-safe.

    A port has the same number here as there, unless that is taken.
    """

    is_direct = False

    def __init__(self, python: Sequence[str], env: Mapping[str, str] | None = None) -> None:
        super().__init__()
        self._sockets: dict[tuple[str, int], socket.socket] = {}  # by the engine's address
        self._reserved: dict[tuple[str, int], int] = {}  # the ports here that must not change
        self._silent_pings = 0
        self._has_answered = False
        self._is_settled = threading.Event()
        self._closing = asyncio.Event()
        self._lock = threading.RLock()
        self._errors = TemporaryFile()  # noqa: SIM115 - closed by `close`
        self._far_end = subprocess.Popen(
            [*python, "-I", "-S", "-c", inspect.getsource(multiplexer)],
            env=env,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            start_new_session=True,  # so that Ctrl-C does not reach it
        )
        self._loop = asyncio.SelectorEventLoop()
        self._thread = threading.Thread(target=self._run, name="straybit-tunnel", daemon=True)
        self._thread.start()
        with clean_up_on_error(self.close):
            self.settle()
            if self.failure:
                raise EngineError(self.failure)

    def open(self, host: str, port: int) -> int:
        """See PortRoute."""
        try:
            return self._call(lambda: self._listen(host, port))
        except OSError as error:
            raise EngineError(
                f"straybit cannot listen on {host} for the engine's port {port}: {error.strerror}"
            ) from None

    def open_to(self, address: str, port: int) -> int:
        """Return a port on the loopback that leads to any numeric address at the far end."""

        def listen() -> int:
            if (address, port) not in self._sockets:
                self._sockets[address, port] = reserve_port(HOST, 0)
            return self._listen(address, port)

        try:
            return self._call(listen)
        except OSError as error:
            raise EngineError(f"straybit cannot listen on {HOST}: {error.strerror}") from None

    def shut(self, host: str, port: int, *, reserve: bool = False) -> None:
        """See PortRoute."""
        try:
            self._call(lambda: self._stop_listening(host, port, reserve=reserve))
        except OSError as error:
            raise EngineError(f"straybit cannot reserve port {port}: {error.strerror}") from None

    def settle(self) -> None:
        """See PortRoute. This only waits while an answer of the far end is overdue."""
        if threading.current_thread() is not self._thread:
            self._is_settled.wait(2 * START_TIMEOUT_S)  # `_ping` gives up earlier

    def close(self) -> None:
        """Release all ports, reset their connections, and wait for the far end to exit."""
        with self._lock:
            if self._errors.closed:
                return
            self._loop.call_soon_threadsafe(self._closing.set)
            self._thread.join(EXIT_TIMEOUT_S)
            self._errors.close()
        try:
            self._far_end.wait(0 if self.failure else EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._far_end.kill()
            self._far_end.wait()

    def _call(self, function: Callable[[], T]) -> T:
        async def call() -> T:
            return function()

        with self._lock:
            if self._errors.closed:
                raise EngineError("the tunnel to the engine's ports is closed")
            return asyncio.run_coroutine_threadsafe(call(), self._loop).result(START_TIMEOUT_S)

    # -- on the tunnel's thread --------------------------------------------------------------------

    def _run(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(self._serve())

    async def _serve(self) -> None:
        assert self._far_end.stdin is not None
        assert self._far_end.stdout is not None
        self._near_end = Multiplexer(is_far_end=False)
        await self._near_end.open(self._far_end.stdout, self._far_end.stdin)
        tasks = [asyncio.create_task(self._receive()), asyncio.create_task(self._ping())]
        await self._closing.wait()
        for task in tasks:
            task.cancel()
        for host, port in list(self._sockets):
            self._stop_listening(host, port, reserve=False)
        self._near_end.close()
        self._is_settled.set()

    async def _receive(self) -> None:
        try:
            await self._near_end.serve(self._note_answer)
        except (OSError, ValueError) as error:
            self._fail(f"cannot be read: {error}")
        else:
            self._fail(f"has ended: {self._last_error() or 'its container has exited'}")

    def _last_error(self) -> str:
        self._errors.seek(0)
        return last_error_line(self._errors.read().decode(errors="replace"))

    async def _ping(self) -> None:
        """Measure silence in pings, so that a pause of this process does not count."""
        while not self.failure:
            if self._silent_pings:
                self._is_settled.clear()
            limit_s = MAX_SILENCE_S if self._has_answered else START_TIMEOUT_S
            if self._silent_pings * PING_INTERVAL_S >= limit_s:
                self._fail(f"did not answer within {limit_s:g} s")
            self._silent_pings += 1
            self._near_end.ping()
            await asyncio.sleep(PING_INTERVAL_S)

    def _note_answer(self) -> None:
        silence_s = self._silent_pings * PING_INTERVAL_S
        if silence_s >= STALL_S:
            self.on_trouble(f"the tunnel to the engine's ports stalled for {silence_s:.1f} s")
        self._silent_pings = 0
        self._has_answered = True
        self._is_settled.set()

    def _fail(self, reason: str) -> None:
        """Report the failure before any client can notice it."""
        if not self.failure:
            self.failure = f"the tunnel to the engine's ports {reason}"
            self.on_trouble(self.failure)
            self.on_failure(self.failure)
            self._near_end.close()
            self._is_settled.set()

    def _listen(self, host: str, port: int) -> int:
        if (host, port) not in self._sockets:
            self._sockets[host, port] = self._bind(host, port)
        listener = self._sockets[host, port]
        listener.setblocking(False)
        listener.listen(socket.SOMAXCONN)
        self._loop.add_reader(listener, self._accept, host, port)
        return int(listener.getsockname()[1])

    def _bind(self, host: str, port: int) -> socket.socket:
        if (host, port) in self._reserved:
            return reserve_port(host, self._reserved[host, port])
        try:
            return reserve_port(host, port)
        except OSError:
            return reserve_port(host, 0)

    def _stop_listening(self, host: str, port: int, *, reserve: bool) -> None:
        if listener := self._sockets.pop((host, port), None):
            local_port = listener.getsockname()[1]
            self._loop.remove_reader(listener)
            listener.close()
            if reserve:
                self._reserved[host, port] = local_port
            if reserve and CAN_RESERVE:
                self._sockets[host, port] = self._bind(host, port)

    def _accept(self, host: str, port: int) -> None:
        try:
            with suppress(BlockingIOError, ConnectionAbortedError):  # the client has given up
                client, _ = self._sockets[host, port].accept()
                self._admit(client, host, port)
        except OSError as error:
            self._fail(f"cannot accept a connection: {error.strerror}")
            self._stop_listening(host, port, reserve=False)

    def _admit(self, client: socket.socket, host: str, port: int) -> None:
        if self._near_end.count_connections() >= MAX_CONNECTIONS:
            self._fail(f"cannot carry more than {MAX_CONNECTIONS} connections")
        if self.failure:
            reset(client)
        else:
            self._near_end.carry(client, host, port)
