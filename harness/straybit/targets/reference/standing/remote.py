"""Start, use and stop a standing cluster from another process.

All calls go to the *keeper*, the supervisor process in `keeper.py`.
A `card` is the content of the cluster's `cluster.json`, which has the keeper's address.
"""

from __future__ import annotations

import itertools
import socket
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from straybit.backends import BackendError, StillRunningError
from straybit.backends.observers import Follower, Observers
from straybit.target import Exit
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.control import Control
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.standing.cluster_file import (
    ClusterFile,
    NoClusterError,
    read_cluster_file,
    remove_card,
)
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.client import ProxyError, ProxyServer

CALL_TIMEOUT_S = 60.0
"""Time limit for the slowest calls.

A restart takes up to 13 s to stop a container, and up to 20 s to start it again.
Stopping 22 containers takes 5 s, and much longer on a busy machine.
"""


class KeeperCall(msgspec.Struct, frozen=True):
    """A request to the keeper, sent as one line of JSON. `names` are the call's arguments."""

    token: str
    call: str
    names: tuple[str, ...] = ()


class KeeperReply(msgspec.Struct, frozen=True):
    """The keeper's reply, sent as one line of JSON."""

    result: Any = None
    error: str = ""
    is_still_running: bool = False


_REPLY = msgspec.json.Decoder(KeeperReply)


def ask(card: ClusterFile, call: str, *names: str, within_s: float = CALL_TIMEOUT_S) -> Any:  # noqa: ANN401 - depends on the call
    """Make one call to the keeper, and return its result, decoded from JSON.

    Raises NoClusterError if the keeper is gone.
    Raises BackendError if the call fails or takes longer than `within_s` seconds.
    """
    try:
        with (
            socket.create_connection(card.keeper, within_s) as connection,
            connection.makefile("rb") as replies,
        ):
            request = KeeperCall(card.token, call, names)
            connection.sendall(msgspec.json.encode(request) + b"\n")
            reply = _REPLY.decode(replies.readline())
    except TimeoutError:
        message = (
            f"the keeper (process {card.pid}) did not answer {call} within {within_s:g} s; "
            "stop it by hand"
        )
        if card.run:
            message += "; `straybit sweep` then removes what is left"
        raise BackendError(message) from None
    except (OSError, msgspec.MsgspecError) as error:
        reason = getattr(error, "strerror", "") or error
        message = f"the keeper of the cluster is gone ({reason})"
        if card.run:
            message += f"; `straybit sweep` removes its containers ({card.run})"
        else:
            message += ", and the cluster with it"
        raise NoClusterError(f"{message}; `straybit cluster up` starts another") from None
    if reply.is_still_running:
        raise StillRunningError(reply.error)
    if reply.error:
        raise BackendError(reply.error)
    return reply.result


def start(settings: Settings, folder: Path) -> ClusterFile:
    """Run a keeper in a new session, and wait for its cluster.

    Raises BackendError if it fails to start, or if a cluster already runs in `folder`.
    """
    folder = folder.resolve()
    _prepare_folder(folder)
    with (folder / "keeper.err").open("ab") as errors:
        keeper = subprocess.Popen(
            [sys.executable, "-P", "-m", "straybit.targets.reference.standing.keeper", str(folder)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            start_new_session=True,
        )
    assert keeper.stdin is not None
    assert keeper.stdout is not None
    try:
        with keeper.stdin, keeper.stdout:
            keeper.stdin.write(msgspec.json.encode(settings))
            keeper.stdin.close()
            first_line = keeper.stdout.readline().decode().strip()
    except KeyboardInterrupt:
        keeper.terminate()
        keeper.wait()
        raise
    if first_line != "ready":
        raise BackendError(
            first_line or f"the keeper exited without a message; see {folder / 'keeper.err'}"
        )
    return read_cluster_file(folder)


def _prepare_folder(folder: Path) -> None:
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise BackendError(
            f"{folder} cannot be created: {error.strerror}; choose another folder with --cluster"
        ) from None
    try:
        ask(read_cluster_file(folder), "exits")
    except NoClusterError:
        remove_card(folder)
        return
    problem = f"a cluster is already running in {folder}"
    raise BackendError(
        f"{problem}; `straybit cluster down` stops it, --cluster names another folder"
    )


def end(folder: Path) -> ClusterFile:
    """Stop the cluster in `folder`, and return when it is gone.

    Raises BackendError if cleanup fails.
    """
    card = read_cluster_file(folder)
    try:
        ask(card, "end")
    except NoClusterError:
        remove_card(folder)
        raise
    return card


def attach(folder: Path) -> ReferenceCluster:
    """Connect to the cluster in `folder`.

    Closing the result does not stop the cluster. Raises NoClusterError.
    """
    folder = folder.resolve()
    card = read_cluster_file(folder)
    settings = card.wanted
    controls = {
        name: Control(name, tuple(address), card.token)
        for name, address in ask(card, "controls").items()
    }
    logs = {name: folder / "logs" / f"{name}.ndjson" for name in controls}
    keys = card.access_key, card.secret_key
    proxy = ProxyServer(*card.proxy)
    if card.run:
        with suppress(ProxyError):  # `status` also describes a cluster whose proxy has exited
            proxy.follow_clock()
    cluster = ReferenceCluster(
        Spec(topology=settings.topology, defences=settings.defences, seed=settings.seed, keys=keys),
        folder,
        backend=settings.backend,
        services=Remote(card, controls),
        controls=controls,
        proxy=proxy,
        network=_connect_toxiproxy(*card.network) if card.network else None,
        run=card.run,
        endpoints=card.endpoints,
        observers=Observers(Follower(logs, news=True, written_on=proxy.clock)),
    )
    cluster.system = ClusterSystem(cluster)
    cluster.restart_s = card.restart_s
    # The proxy still has the receipts of earlier callers, so avoid their trial numbers.
    cluster.serials = itertools.count(time.monotonic_ns())
    return cluster


def _connect_toxiproxy(host: str, port: int) -> ProxyServer:
    from straybit.backends.containers.toxiproxy_client import ToxiproxyServer  # noqa: PLC0415 - requests is slow to import

    return ToxiproxyServer(host, port)


class Remote:
    """Implements Services for a standing cluster by forwarding every call to its keeper.

    When this object restarts a service, it updates that service's address in `controls`.
    Other processes have to attach again.
    """

    def __init__(self, card: ClusterFile, controls: Mapping[str, Control]) -> None:
        self._card = card
        self._controls = controls

    def kill(self, *names: str) -> None:
        """See Services.kill."""
        ask(self._card, "kill", *names)

    def pause(self, *names: str) -> None:
        """See Services.pause."""
        ask(self._card, "pause", *names)

    def unpause(self, name: str) -> None:
        """See Services.unpause."""
        ask(self._card, "unpause", name)

    def terminate(self, name: str) -> None:
        """See Services.terminate."""
        ask(self._card, "terminate", name)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Services.start."""
        address = ask(self._card, "restart", name)
        self._controls[name].move(tuple(address))

    def pid(self, name: str) -> int:
        """See Services.pid."""
        return int(ask(self._card, "pid", name))

    def exits(self) -> tuple[Exit, ...]:
        """See Services.exits."""
        return tuple(Exit(**fields) for fields in ask(self._card, "exits"))

    def running(self, name: str) -> bool:
        """See Services.running."""
        return bool(ask(self._card, "in_service", name))

    def end(self) -> None:
        """Do nothing: another process owns the cluster."""

    def clean(self, keep: bool) -> None:
        """Do nothing: another process owns the cluster."""
