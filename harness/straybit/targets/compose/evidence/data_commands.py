"""The commands `write`, `read` and `leader` of x-straybit."""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.workload.stores import OPERATION_TIMEOUT_S, ClientAccess, DataStore
from straybit.chaos.workload.values import find_changed_values, find_values
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.host import ComposeHost
from straybit.targets.compose.node_names import container_of

ELECTION_TIMEOUT_S = 30.0
RIVALS_TIMEOUT_S = 3.0
"""How long to wait for all but one leader to step down. A sharded store keeps several."""
LEADER_POLL_S = 0.2

_ID = re.compile(r"\$ID\b|\$\{ID\}")


@dataclass(frozen=True)
class CommandClient:
    """See `Client`. The value of a write is its id."""

    services: ComposeServices
    container: str
    write_command: str
    read_command: str

    def write(self, key: str, value: bytes) -> None:
        """See Client."""
        # Replacing the text also works inside single quotes, and in an image without a shell.
        command, count = _ID.subn(value.decode(), self.write_command)
        self._run("write", command if count else f"export ID={value.decode()}\n{command}")

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See Client. A changed id counts even if the node has the right one, too."""
        # A warning may name the very ids that the node has lost.
        output = self._run("read", self.read_command, hides_warnings=True)
        return find_values(output) | find_changed_values(output, keys)

    def _run(self, key: str, text: str, *, hides_warnings: bool = False) -> str:
        command = UserCommand(key, text, OPERATION_TIMEOUT_S, hides_warnings)
        began = time.monotonic()
        try:
            return self.services.shells.run(self.container, command)
        except BackendError as error:
            if time.monotonic() - began >= OPERATION_TIMEOUT_S:
                raise TimeoutError(str(error)) from None
            raise


def command_store(host: ComposeHost) -> DataStore | None:
    """Return the store that `write` and `read` reach, if there are such commands."""
    services = host.services
    writes = _by_node(host, services.hints.write)
    reads = _by_node(host, services.hints.read)
    if not writes:
        return None
    clients = {
        node: CommandClient(services, container_of(node), writes.get(node, ""), reads.get(node, ""))
        for node in {**writes, **reads}
    }
    return DataStore(
        "`write` and `read`",
        {node: ClientAccess(client) for node, client in clients.items()},
        only_read=frozenset(reads.keys() - writes.keys()),
        only_written=frozenset(writes.keys() - reads.keys()),
    )


def find_leader(host: ComposeHost, *, cut_off: Collection[str]) -> str:
    """Return the node in which `leader` succeeds, apart from those that are `cut_off`.

    Raises InvalidTrial if there is none in time.
    """
    services = host.services
    commands = _by_node(host, services.hints.leader)
    if not commands:
        raise UnsupportedError(
            "cluster.leader() needs `leader: {GROUP: COMMAND}` in x-straybit, "
            "with a command that succeeds only in the leader"
        )
    nodes = [node for node in commands if node not in cut_off]
    failures: dict[str, str] = {}

    def ask(node: str) -> None:
        command = UserCommand("leader", commands[node], OPERATION_TIMEOUT_S)
        try:
            services.shells.run(container_of(node), command)
        except BackendError as error:
            failures[node] = str(error)

    began = time.monotonic()
    while True:
        failures.clear()
        LIVE.together([partial(ask, node) for node in nodes])
        leaders = [node for node in nodes if node not in failures]
        waited_s = time.monotonic() - began
        if len(leaders) == 1 or (leaders and failures and waited_s > RIVALS_TIMEOUT_S):
            return leaders[0]
        if waited_s > ELECTION_TIMEOUT_S:
            reason = next(iter(failures.values()), "`leader` succeeds in every node")
            raise InvalidTrial(f"INVALID: no leader within {ELECTION_TIMEOUT_S:g} s; {reason}")
        LIVE.pause(LEADER_POLL_S)


def _by_node(host: ComposeHost, commands: Mapping[str, str]) -> dict[str, str]:
    by_container = host.services.by_container(commands)
    return {host.node_of(name): command for name, command in by_container.items()}
