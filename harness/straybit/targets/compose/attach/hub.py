"""The container of straybit's proxy (the hub), and calls to it over its stdin and stdout."""

from __future__ import annotations

import itertools
import secrets
import subprocess
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from queue import Empty, SimpleQueue
from tempfile import TemporaryFile
from typing import Any
from urllib.parse import urlencode

from straybit.backends.containers.engine import client_environment
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit_faults.attach.frames import (
    Attached,
    HubCall,
    HubReply,
    IncomingRoute,
    Lost,
    read_frame,
    write_frame,
)
from straybit_faults.client import ProxyError, ProxyServer, ProxySilentError

CALL_TIMEOUT_S = 20.0
"""Time limit for one call. Answers pass through the engine, and may have 64 MiB of traffic."""
START_TIMEOUT_S = 300.0
"""Time limit for the first call. The engine may have to download the image."""
EXIT_TIMEOUT_S = 10.0

Notice = Attached | IncomingRoute | Lost


class HubContainer:
    """The container that runs the central proxy (the hub), started in the background.

    The hub exits when this object is closed, or when this process dies.
    """

    def __init__(self, image: str, run: str) -> None:
        self.name = f"straybit-proxy-{secrets.token_hex(4)}"
        self.labels = {RUN: run, OWNER: this_owner()}
        self.errors = TemporaryFile()  # noqa: SIM115 - closed by `close`
        self.client = subprocess.Popen(
            _run_command(image, self.name, self.labels),
            env=client_environment(),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self.errors,
            start_new_session=True,  # so that Ctrl-C does not reach it
        )

    def stop(self) -> None:
        """Make the central proxy detach from all containers, and wait until it has exited."""
        assert self.client.stdin is not None
        with suppress(OSError):
            self.client.stdin.close()
        try:
            self.client.wait(EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self.client.kill()
            self.client.wait()

    def close(self) -> None:
        """Stop the central proxy's container, and close its output; safe to call twice."""
        self.stop()
        assert self.client.stdout is not None
        self.client.stdout.close()
        self.errors.close()


class HubConnection(ProxyServer):
    """A thread-safe client of the central proxy (the hub), over its container's stdin and stdout.

    Closing the client closes the `container`.
    `on_notice` is called on a separate thread, and must not wait for a call.
    """

    def __init__(self, container: HubContainer, on_notice: Callable[[Notice], None]) -> None:
        super().__init__()
        self.failure = ""
        """Why no more calls are possible; empty while they are."""
        self._on_notice = on_notice
        self._ids = itertools.count()
        self._waiting: dict[int, SimpleQueue[HubReply]] = {}
        self._write_lock = threading.Lock()
        self._container = container
        self._client = container.client
        self._reader = threading.Thread(target=self._read, name="straybit-hub", daemon=True)
        self._reader.start()

    def await_start(self) -> None:
        """Wait until the central proxy answers, and measure the offset of its clock.

        Raises ProxyError.
        """
        self.ask("", "count", timeout_s=START_TIMEOUT_S)
        self.follow_clock()

    def ask(
        self, sidecar: str, method: str, *arguments: object, timeout_s: float = CALL_TIMEOUT_S
    ) -> Any:  # noqa: ANN401 - each method has its own result
        """Call a method in the central proxy's process, or in one of its helper containers.

        `sidecar` names the helper, and is empty for the proxy itself. Raises ProxyError.
        """
        call = HubCall(next(self._ids), sidecar, method, arguments)
        replies = self._waiting[call.id] = SimpleQueue()
        try:
            self.require_working()
            assert self._client.stdin is not None
            with self._write_lock, suppress(OSError, ValueError):  # `_read` will report the exit
                write_frame(self._client.stdin, call)
            reply = replies.get(timeout=timeout_s)
        except Empty:
            raise ProxySilentError(f"the proxy did not answer within {timeout_s:g} s") from None
        finally:
            del self._waiting[call.id]
        if reply.error:
            self.require_working()
            raise ProxyError(f"the proxy failed: {reply.error}")
        return reply.result

    def require_working(self) -> None:
        """Raise ProxySilentError if the connection to the central proxy has failed for good."""
        if self.failure:
            raise ProxySilentError(self.failure)

    def fail(self, reason: str) -> None:
        """Make all calls to the central proxy fail, including those that await a reply.

        The first reason is kept.
        """
        self.failure = self.failure or reason
        for id, replies in list(self._waiting.items()):
            replies.put(HubReply(id, error=self.failure))

    def close(self) -> None:
        """Make the central proxy detach from all containers, and wait until it has exited."""
        self.fail("the proxies were removed")
        self._container.stop()
        self._reader.join(EXIT_TIMEOUT_S)
        self._container.close()

    def _read(self) -> None:
        assert self._client.stdout is not None
        with self._client.stdout as output:
            while (frame := read_frame(output)) is not None:
                if isinstance(frame, HubReply):
                    if replies := self._waiting.get(frame.id):
                        replies.put(frame)
                elif not isinstance(frame, HubCall):
                    self._on_notice(frame)
        self.fail(self._explain_exit())

    def _explain_exit(self) -> str:
        status = self._client.wait()
        self._container.errors.seek(0)
        output = self._container.errors.read().decode(errors="replace")
        if "No module named" in output:
            return "the proxy's image is from an older version of straybit"
        lines = [line for line in output.splitlines() if line.strip() and "--help" not in line]
        return f"the proxy's container has exited: {lines[-1] if lines else f'status {status}'}"

    def _describe(self) -> str:
        return "the proxy"

    def _request(self, method: str, path: str, where: str, **rest: Any) -> tuple[int, bytes]:  # noqa: ANN401 - see ProxyServer
        query = urlencode(rest.get("fields") or {})
        status, body = self.ask("", "http", method, f"{path}?{query}", rest.get("body"))
        return status, body


def _run_command(image: str, name: str, labels: Mapping[str, str]) -> list[str]:
    return [
        *("docker", "run", "--rm", "--interactive", f"--name={name}"),
        *(f"--label={key}={value}" for key, value in labels.items()),
        "--network=none",
        "--ipc=shareable",  # for the socket in /dev/shm
        "--log-driver=none",  # its output has the application's traffic
        "--env=SSL_CERT_FILE=/dev/null",  # it trusts no authority, and aiohttp would load them all
        *("--cap-drop=ALL", "--security-opt=no-new-privileges", "--entrypoint=python3"),
        *(image, "-P", "-m", "straybit_faults.attach.hub"),
    ]
