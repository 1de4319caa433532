"""The helper containers that run the programs (agents) of `straybit_faults`."""

from __future__ import annotations

import secrets
import select
import subprocess
import threading
from collections.abc import Iterable, Mapping
from contextlib import suppress
from tempfile import TemporaryFile
from typing import TypeVar

import msgspec

from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.engine import (
    EngineError,
    ask_docker,
    client_environment,
    last_error_line,
)
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.threads import DeferredSignals
from straybit.chaos.errors import UnsupportedError
from straybit.targets.compose.containers.group import ContainerGroup
from straybit_faults.disk.census_protocol import CensusRequest
from straybit_faults.disk.copy_protocol import CopyRequest
from straybit_faults.disk.drill_protocol import DrillRequest
from straybit_faults.disk.private.protocol import PrivateRequest
from straybit_faults.disk.protocol import SNAPSHOT, VOLUMES, DiskReply, DiskRequest
from straybit_faults.disk.update_protocol import UpdateRequest
from straybit_faults.gate.protocol import GateRequest
from straybit_faults.view.protocol import ViewRequest

T = TypeVar("T")
_Request = (
    DiskRequest
    | PrivateRequest
    | CopyRequest
    | DrillRequest
    | GateRequest
    | CensusRequest
    | ViewRequest
    | UpdateRequest
)

AGENT = "straybit.disk-agent"
"""The label of the agent's container."""
REQUEST_TIMEOUT_S = 600.0
MIN_BYTES_PER_S = 5 * 10**6
"""The slowest speed of a disk that the time limit of a copying request allows for."""
EXIT_TIMEOUT_S = 30.0

_REPLY = msgspec.json.Decoder(DiskReply)


class VolumeRefusedError(UnsupportedError):
    """An error for a change to a volume that straybit will not or cannot make.

    No file has been changed.
    """


class AgentProcess:
    """A helper program (an agent) that runs in a container, and takes requests on its stdin.

    `arguments` are the last ones of `docker run`.
    """

    def __init__(self, arguments: Iterable[str], labels: Mapping[str, str]) -> None:
        self.name = f"straybit-disks-{secrets.token_hex(4)}"
        words = ["docker", "run", "--interactive", "--rm", f"--name={self.name}"]
        words += [f"--label={key}={value}" for key, value in {AGENT: "", **labels}.items()]
        words += arguments
        self._lock = threading.Lock()
        self._errors = TemporaryFile()  # noqa: SIM115 - `close` closes it
        self._client = subprocess.Popen(
            words,
            env=client_environment(),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            start_new_session=True,  # so that Ctrl-C does not reach it
        )

    @property
    def is_running(self) -> bool:
        """Whether the helper container is running, and can take requests."""
        return self._client.poll() is None

    def do(self, request: _Request, *, size: int = 0) -> object:
        """Send a request to the helper container, and return its result.

        `size` is how many bytes the request copies, which extends its time limit.
        Ctrl-C waits for the request. Raises VolumeRefusedError and EngineError.
        """
        timeout_s = REQUEST_TIMEOUT_S + size // MIN_BYTES_PER_S
        with DeferredSignals(), self._lock:
            line = self._exchange(msgspec.json.encode(request) + b"\n", timeout_s)
        reply = _REPLY.decode(line)
        if reply.refusal:
            raise VolumeRefusedError(reply.refusal)
        if reply.failure:
            raise EngineError(f"the disk agent failed: {reply.failure}")
        return reply.result

    def ask(self, request: _Request, result_type: type[T], *, size: int = 0) -> T:
        """Send a request to the helper container, and return its result as `result_type`."""
        return msgspec.convert(self.do(request, size=size), result_type)

    def _exchange(self, line: bytes, timeout_s: float) -> bytes:
        requests, replies = self._client.stdin, self._client.stdout
        assert requests is not None
        assert replies is not None
        with suppress(BrokenPipeError):  # the read finds out why
            requests.write(line)
            requests.flush()
        poller = select.poll()
        poller.register(replies, select.POLLIN)
        if not poller.poll(timeout_s * 1000):
            self._kill()
            raise EngineError(f"the disk agent did not answer within {timeout_s:g} s")
        reply: bytes = replies.readline()
        if not reply.endswith(b"\n"):
            self._kill()
            self._errors.seek(0)
            reason = last_error_line(self._errors.read().decode(errors="replace"))
            raise EngineError(f"the disk agent has exited: {reason or 'no reason given'}")
        return reply

    def close(self) -> None:
        """Stop the helper program, and wait until its container is gone; safe to call twice."""
        if self._errors.closed:
            return
        with self._errors:
            try:
                self._client.communicate(timeout=EXIT_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                self._kill()

    def _kill(self) -> None:
        with suppress(EngineError):  # it may be gone
            ask_docker(["rm", "--force", "--volumes", self.name])
        self._client.kill()
        self._client.wait()


class AgentContainer(AgentProcess):
    """A helper container that searches the files of some volumes, and damages them for bit rot.

    It can only read, unless it `may_write` or has a `snapshot` volume to restore them from.
    `folders` has paths of the engine's host, which it reads as if they were volumes of these names.
    """

    def __init__(
        self,
        image: str,
        volumes: Iterable[str],
        *,
        may_write: bool = False,
        snapshot: str = "",
        folders: Mapping[str, str] = {},
        labels: Mapping[str, str] = {},
    ) -> None:
        options = "volume-nocopy" if may_write or snapshot else "volume-nocopy,readonly"
        words = [f"--mount=src={name},dst={VOLUMES}/{name},{options}" for name in volumes]
        words += [read_only_folder(path, name) for name, path in folders.items()]
        if snapshot:
            words.append(f"--mount=src={snapshot},dst={SNAPSHOT},volume-nocopy,readonly")
        words += ["--entrypoint=python3", image, "-P", "-m", "straybit_faults.disk.agent"]
        super().__init__([*CONFINEMENT, *words], labels)


def agent_labels(application: ContainerGroup) -> dict[str, str]:
    """Return the Docker labels that mark a helper container as part of the current run."""
    return {RUN: application.run_label, OWNER: this_owner()}


def read_only_folder(path: str, name: str) -> str:
    """Return the `docker run` option that mounts a host folder read-only in a helper container.

    The helper finds it among its volumes, under the given name.
    """
    source = path.replace('"', '""')  # the option is a line of CSV
    return f'--mount=type=bind,"src={source}",dst={VOLUMES}/{name},readonly'
