"""Runs the proxy as a process: data in the main thread, the API in another one, until SIGTERM."""

from __future__ import annotations

import gc
import logging
import os
import queue
import resource
import signal
import socket
import sys
import threading
import time
from collections.abc import Collection, Iterable, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import BinaryIO, TextIO

from straybit_faults.descriptors import raise_descriptor_limit
from straybit_faults.json_files import to_utf8
from straybit_faults.proxy.address import LOCALHOST, format_address
from straybit_faults.proxy.api import Api
from straybit_faults.proxy.bodies import ProxyBody, look_up_hosts, read_body
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.events import Event
from straybit_faults.proxy.loop import Loop
from straybit_faults.proxy.server import Server
from straybit_faults.proxy.tcp import listen
from straybit_faults.proxy.tls.certificates import ProxyCertificate
from straybit_faults.receipt import Receipt
from straybit_faults.text import printable
from straybit_faults.wires import UnknownWireError, add_wire

DRAIN_S = 1.0
"""How long to drain in-flight bytes after SIGTERM."""

WANTED_DESCRIPTORS = 65_536
"""Number of file descriptors to request."""

_SIGNALS = (signal.SIGTERM, signal.SIGINT)

_SWITCH_S = 0.0001
"""Time after which the API's thread yields to the data thread.

Python's default of 5 ms would add latency to data.
"""


class ProxyStartError(RuntimeError):
    """Raised when the proxy cannot start."""


def run_proxy(
    host: str = "127.0.0.1",
    port: int = 8474,
    *,
    owner_fd: int | None = None,
    seed: int = 0,
    config: Path | None = None,
    wires: Iterable[str] = (),
    names: Collection[str] = (),
    console: TextIO | None = None,
    verbose: bool = False,
    tls_secrets: BinaryIO | None = None,
) -> None:
    """Serve the API on `host`:`port` and run proxies until SIGTERM or SIGINT.

    Then drain and return.
    If `port` is 0, a free port is chosen.
    `owner_fd` is the read end of a pipe:
    when its other end is closed, the proxy stops as after SIGTERM.
    `console` shows the addresses of the API and all proxies as soon as calls are answered;
    with `verbose`, all events.
    `config` is a JSON file of proxies, in the format of POST /populate,
    which are created before the first call.
    `wires` are loaded from MODULE:ATTR;
    `names` are host names that clients may use to reach the API.
    With `tls_secrets`, TLS to upstreams on loopback is ended. Their first line is the token that
    the API then demands, since its traffic has passwords. For the rest, see `ProxyCertificate`.
    Raises ProxyStartError.
    """
    try:
        for wire in wires:
            add_wire(wire)
    except UnknownWireError as error:
        raise ProxyStartError(str(error)) from error
    with ExitStack() as stack:
        for number in _SIGNALS:
            stack.callback(signal.signal, number, signal.getsignal(number))
        listener = stack.enter_context(_bind(host, port))
        prepare_process()
        loop = Loop()
        stack.callback(loop.close)
        server = Server(loop, seed=seed)
        stack.callback(server.close)
        token = "" if tls_secrets is None else _end_tls(server, tls_secrets)
        if config is not None:
            _populate(server, config)
        stack.enter_context(loop.woken_by_signals())
        for number in _SIGNALS:
            signal.signal(number, lambda *_: loop.submit(lambda: _drain(server)))
        if owner_fd is not None:
            loop.add(owner_fd, lambda _: _drain(server))
        gc.freeze()  # imported objects are never freed, so garbage collection can skip them
        api = Api(server, listener, names=names, token=token)
        api.start()
        if console is not None:
            printer = Console(console.fileno())
            stack.callback(printer.close)
            _announce(server, listener, printer, verbose=verbose)
        stack.callback(api.stop)
        loop.run()


def prepare_process() -> None:
    """Change the settings of the interpreter and the limits of the process to suit a proxy."""
    # Log nothing: a full stderr pipe would block the proxy.
    logging.getLogger().addHandler(logging.NullHandler())
    _, allowed = resource.getrlimit(resource.RLIMIT_NOFILE)
    raise_descriptor_limit(max(allowed, WANTED_DESCRIPTORS))  # each connection needs two
    sys.setswitchinterval(_SWITCH_S)


def _announce(server: Server, listener: socket.socket, console: Console, *, verbose: bool) -> None:
    console.print(f"straybit proxy listens on http://{format_address(*listener.getsockname()[:2])}")
    for proxy in server.proxies.values():
        console.print(f"{proxy.name}: {proxy.listen} -> {proxy.upstream}")
    if verbose:
        server.verbose = True
        server.events.listeners.append(
            lambda event: console.print(describe_event(event, server.book.records))
        )


def _bind(host: str, port: int) -> socket.socket:
    try:
        return listen("127.0.0.1" if host == "localhost" else host, port, 1024)
    except (OSError, OverflowError) as error:
        reason = str(error)
        if isinstance(error, OSError) and error.errno:
            reason = os.strerror(error.errno).lower()
        where = f"{host}:{port}: {reason}; choose another with --port"
        raise ProxyStartError(f"the proxy's API cannot listen on {where}") from error


def _end_tls(server: Server, secrets: BinaryIO) -> str:
    """End TLS to upstreams on loopback, and return the token of the API."""
    token = secrets.readline().decode().strip()
    if not token:
        raise ProxyStartError("TLS cannot be ended without a token for the API")
    try:
        certificate = ProxyCertificate(secrets.read())
    except ValueError as error:
        raise ProxyStartError(f"TLS cannot be ended: {error}") from error
    server.tls.by_host.update(dict.fromkeys(LOCALHOST, certificate))
    return token


def _populate(server: Server, config: Path) -> None:
    try:
        bodies = read_body(to_utf8(config.read_bytes()), list[ProxyBody])
        look_up_hosts(bodies)
        server.populate(bodies)
    except OSError as error:
        raise ProxyStartError(
            f"the configuration {config} cannot be read: {error.strerror}"
        ) from error
    except (ApiError, ValueError) as error:
        raise ProxyStartError(f"the configuration {config} cannot be used: {error}") from error


def _drain(server: Server) -> None:
    """Stop accepting connections, drain in-flight bytes, then stop the loop."""
    for proxy in server.proxies.values():
        proxy.close_listener()
    _wait_or_stop(server, time.monotonic() + DRAIN_S)


def _wait_or_stop(server: Server, deadline: float) -> None:
    now = time.monotonic()
    if now < deadline and any(proxy.is_busy for proxy in server.proxies.values()):
        server.loop.at(now + 0.01, lambda: _wait_or_stop(server, deadline))
    else:
        server.loop.stop()


# -- console output --------------------------------------------------------------------------------

MAX_LINES = 65_536
"""Maximum number of lines waiting to be printed; further lines are dropped."""

CLOSE_S = 0.5
"""How long to wait for the reader when the console is closed."""


class Console:
    """Prints lines to `fd` in a separate thread, so that a slow reader never delays data."""

    def __init__(self, fd: int) -> None:
        self._fd = fd
        self._lines: queue.Queue[str | None] = queue.Queue(MAX_LINES)
        self._thread = threading.Thread(target=self._run, name="console", daemon=True)
        self._thread.start()

    def print(self, line: str | None) -> None:
        """Queue a line for printing."""
        with suppress(queue.Full):
            self._lines.put_nowait(line)

    def close(self) -> None:
        """Print the remaining lines, but give up soon if nobody reads them."""
        self.print(None)
        self._thread.join(CLOSE_S)

    def _run(self) -> None:
        with suppress(OSError):  # the reader has closed the pipe
            while (line := self._lines.get()) is not None:
                os.write(self._fd, f"{printable(line)}\n".encode())


def describe_event(event: Event, receipts: Sequence[Receipt]) -> str:
    """Return the newest event as one line.

    If it is an applied flip, the last of `receipts` is its receipt.
    """
    what = " ".join(word for word in (event.toxic, event.event) if word)
    where = "" if event.connection is None else f" on connection {event.connection}"
    why = event.reason if event.receipt is None else _describe_flip(receipts[-1])
    return f"{event.proxy or 'proxy'}: {what}{where}" + (f": {why}" if why else "")


def _describe_flip(receipt: Receipt) -> str:
    parts = []
    if receipt.message is not None:
        parts.append(f"{receipt.message} {receipt.identity or receipt.ordinal}")
    if receipt.field:
        parts.append(receipt.field)
    if receipt.control:
        parts.append("control, nothing changed")
    else:
        for offset, before, after in receipt.bytes:
            parts.append(f"byte {offset} {before:#04x} -> {after:#04x}")
    return ", ".join(parts)
