"""The process that keeps a standing cluster:
it starts the cluster, controls it for other processes, and stops it.

`python -m straybit.targets.reference.standing.keeper FOLDER`,
with the settings as JSON on standard input.
It prints one line, `ready` or the reason for a failure, and nothing after that.

Tolerates: the end of the terminal that started it, and callers that hang or send invalid requests.
When it dies itself, even by SIGKILL, processes die with it;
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

from straybit.backends import BackendError
from straybit.targets.reference.backends import open_backend
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.standing.cluster_file import (
    KEYS,
    make_card,
    remove_card,
    write_card,
)
from straybit.targets.reference.standing.remote import KeeperCall, KeeperReply

CALLS = (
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
ASK_WITHIN_S = 5.0
ASK_BYTES = 4096
STOP_POLL_S = 0.05
"""Interval at which the server checks whether it has to stop,
which delays `straybit cluster down`.
"""

_CALL = msgspec.json.Decoder(KeeperCall)


class Door(socketserver.ThreadingTCPServer):
    """Answers callers that know the token. Closing it waits until every answer was sent.

    `told` is set when a caller wants the cluster to end, and `gone` when it has;
    `left` says what may remain.
    """

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.token = ""
        self.answer: Callable[[KeeperCall], Any] = lambda _: None
        self.told = threading.Event()
        self.gone = threading.Event()
        self.left = ""

    def open(self, token: str, answer: Callable[[KeeperCall], Any]) -> None:
        """Answer calls on other threads, until `shutdown`."""
        self.token, self.answer = token, answer
        threading.Thread(
            target=self.serve_forever, args=(STOP_POLL_S,), name="straybit-door", daemon=True
        ).start()


class _Handler(socketserver.StreamRequestHandler):
    timeout = ASK_WITHIN_S
    server: Door

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            self.wfile.write(
                msgspec.json.encode(self._answer(self.rfile.readline(ASK_BYTES))) + b"\n"
            )

    def _answer(self, line: bytes) -> KeeperReply:
        try:
            asked = _CALL.decode(line)
        except msgspec.MsgspecError as error:
            return KeeperReply(error=f"not understood: {error}")
        if not hmac.compare_digest(asked.token.encode(), self.server.token.encode()):
            return KeeperReply(error="the token is wrong")
        if asked.call not in CALLS:
            return KeeperReply(
                error=f"there is no call {asked.call!r}; there are {', '.join(CALLS)}"
            )
        if asked.call == "end":
            self.server.told.set()
            self.server.gone.wait()
            return KeeperReply(error=self.server.left)
        try:
            return KeeperReply(result=self.server.answer(asked))
        except (BackendError, ValueError, KeyError) as error:
            return KeeperReply(error=str(error))


def keep(wanted: Settings, folder: Path, say: Callable[[str], None]) -> None:
    """Run the cluster until a caller or a signal stops it, then clean up.

    Raises BackendError, OSError.
    """
    shutil.rmtree(folder / "logs", ignore_errors=True)  # logs of the previous cluster
    with Door() as door:
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: door.told.set())
        try:
            with open_backend(wanted.backend) as backend:
                cluster = backend.start(
                    wanted.topology,
                    defences=wanted.defences,
                    seed=wanted.seed,
                    folder=folder,
                    keys=KEYS,
                )
                token = next(
                    cluster.control(service.name).token for service in cluster.topology.services()
                )
                door.open(token, lambda asked: _carry_out(cluster, asked))
                write_card(
                    folder, make_card(cluster, wanted, ("127.0.0.1", door.server_address[1]), token)
                )
                try:
                    say("ready")
                    door.told.wait()
                finally:
                    remove_card(folder)
                    door.shutdown()
        except BackendError as error:
            door.left = str(error)
            raise
        finally:
            door.gone.set()


def _carry_out(cluster: Cluster, asked: KeeperCall) -> object:
    match asked.call:
        case "controls":
            return {
                service.name: cluster.control(service.name).address
                for service in cluster.topology.services()
            }
        case "restart":
            cluster.restart(*asked.names)
            return cluster.control(*asked.names).address
    return getattr(cluster, asked.call)(*asked.names)


def main(arguments: list[str]) -> int:
    """Run the cluster that standard input describes, in the folder that the only argument names."""
    wanted = msgspec.json.Decoder(Settings).decode(sys.stdin.buffer.read())
    try:
        keep(wanted, Path(arguments[0]), _say)
    except (BackendError, OSError) as error:
        _say(" ".join(str(error).split()))
        return 2
    return 0


def _say(line: str) -> None:
    """Send the parent process the one line that it waits for, and discard all later output."""
    with contextlib.suppress(OSError):
        os.write(1, line.encode() + b"\n")
        silence = os.open(os.devnull, os.O_WRONLY)
        os.dup2(silence, 1)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
