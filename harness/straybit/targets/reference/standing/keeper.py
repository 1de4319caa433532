"""The keeper: a supervisor process that runs a standing cluster and accepts remote commands.

Run it as `python -m straybit.targets.reference.standing.keeper FOLDER`,
with the settings as JSON on standard input.
The keeper prints exactly one line: `ready`, or the reason for a failure.

It keeps running if its terminal closes, or if callers hang or send invalid requests.
If the keeper dies, even by SIGKILL, the cluster's processes exit too;
containers stay until `straybit sweep` removes them.
"""

from __future__ import annotations

import contextlib
import hmac
import os
import shutil
import signal
import socketserver
import sys
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from straybit.backends import BackendError, StillRunningError
from straybit.chaos.faults.host_faults import Kill, Pause
from straybit.targets.reference.backends import open_backend
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.service_names import service_names
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.standing.cluster_file import (
    KEYS,
    make_card,
    remove_card,
    write_card,
)
from straybit.targets.reference.standing.remote import KeeperCall, KeeperReply

ALLOWED_CALLS = (
    "kill",
    "pause",
    "unpause",
    "terminate",
    "restart",
    "pid",
    "exits",
    "in_service",
    "controls",
    "end",
)
"""The methods of the cluster that a caller may use, and `end`, which stops the keeper.

`controls` and `restart` return the addresses of control ports,
which change whenever a container starts.
"""
REQUEST_TIMEOUT_S = 5.0
MAX_REQUEST_BYTES = 4096
STOP_POLL_S = 0.05
"""How often the server checks whether to stop. `straybit cluster down` waits up to this long."""

_CALL = msgspec.json.Decoder(KeeperCall)


class KeeperServer(socketserver.ThreadingTCPServer):
    """Serves requests that carry the token. Closing the server waits for pending replies.

    `stop_requested` is set when a caller asks to stop the cluster,
    and `stopped` when the cluster has stopped.
    `cleanup_error` is the error message if the cluster could not be removed completely.
    """

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.token = ""
        self.answer: Callable[[KeeperCall], Any] = lambda _: None
        self.stop_requested = threading.Event()
        self.stopped = threading.Event()
        self.cleanup_error = ""

    def open(self, token: str, answer: Callable[[KeeperCall], Any]) -> None:
        """Answer calls on other threads, until `shutdown`."""
        self.token = token
        self.answer = answer
        threading.Thread(
            target=self.serve_forever, args=(STOP_POLL_S,), name="straybit-keeper", daemon=True
        ).start()


class _Handler(socketserver.StreamRequestHandler):
    timeout = REQUEST_TIMEOUT_S
    server: KeeperServer

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            reply = self._answer(self.rfile.readline(MAX_REQUEST_BYTES))
            self.wfile.write(msgspec.json.encode(reply) + b"\n")

    def _answer(self, line: bytes) -> KeeperReply:
        try:
            request = _CALL.decode(line)
        except msgspec.MsgspecError as error:
            return KeeperReply(error=f"invalid request: {error}")
        if not hmac.compare_digest(request.token.encode(), self.server.token.encode()):
            return KeeperReply(error="the token is wrong")
        if request.call not in ALLOWED_CALLS:
            return KeeperReply(
                error=f"there is no call {request.call!r}; choose from {', '.join(ALLOWED_CALLS)}"
            )
        if request.call == "end":
            self.server.stop_requested.set()
            self.server.stopped.wait()
            return KeeperReply(error=self.server.cleanup_error)
        try:
            return KeeperReply(result=self.server.answer(request))
        except (BackendError, ValueError, KeyError) as error:
            is_still_running = isinstance(error, StillRunningError)
            return KeeperReply(error=str(error), is_still_running=is_still_running)


def keep(settings: Settings, folder: Path, report: Callable[[str], None]) -> None:
    """Run the cluster until a caller or a signal stops it, then clean up.

    Raises BackendError, OSError.
    """
    shutil.rmtree(folder / "logs", ignore_errors=True)  # logs of the previous cluster
    with KeeperServer() as server:
        for signal_number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(signal_number, lambda *_: server.stop_requested.set())
        try:
            with open_backend(settings.backend) as backend:
                cluster = backend.start(
                    settings.topology,
                    defences=settings.defences,
                    seed=settings.seed,
                    folder=folder,
                    keys=KEYS,
                )
                # All control ports share one token, and the keeper uses it too.
                token = cluster.control(service_names(cluster.topology)[0]).token
                server.open(token, lambda request: _dispatch(cluster, request))
                address = ("127.0.0.1", server.server_address[1])
                write_card(folder, make_card(cluster, settings, address, token))
                try:
                    report("ready")
                    server.stop_requested.wait()
                finally:
                    remove_card(folder)
                    server.shutdown()
        except BackendError as error:
            server.cleanup_error = str(error)
            raise
        finally:
            server.stopped.set()


def _dispatch(cluster: ReferenceCluster, request: KeeperCall) -> object:
    match request.call:
        case "controls":
            names = service_names(cluster.topology)
            return {name: cluster.control(name).address for name in names}
        case "restart":
            cluster.restart(*request.names)
            return cluster.control(*request.names).address
        case "kill":
            cluster._by_hand.begin(*map(Kill, request.names))
            return None
        case "pause":
            cluster._by_hand.begin(*map(Pause, request.names))
            return None
    method = getattr(cluster, request.call)
    return method(*request.names)


def main(arguments: list[str]) -> int:
    """Read the settings from standard input, and run the cluster in the folder `arguments[0]`."""
    settings = msgspec.json.Decoder(Settings).decode(sys.stdin.buffer.read())
    try:
        keep(settings, Path(arguments[0]), _report_to_parent)
    except (BackendError, OSError) as error:
        _report_to_parent(" ".join(str(error).split()))
        return 2
    return 0


def _report_to_parent(line: str) -> None:
    """Send the parent process the one line that it waits for, and discard all later output."""
    with contextlib.suppress(OSError):
        os.write(1, line.encode() + b"\n")
        devnull = os.open(os.devnull, os.O_WRONLY)
        os.dup2(devnull, 1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
