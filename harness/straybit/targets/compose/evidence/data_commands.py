"""The commands `write`, `read`, `put`, `get`, `delete` and `leader` of x-straybit."""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.workload.mixed.clients import KeyClient, Kind
from straybit.chaos.workload.recorder import CountedValues
from straybit.chaos.workload.stores import OPERATION_TIMEOUT_S, ClientAccess, DataStore, KeyAccess
from straybit.chaos.workload.values import count_values, find_changed_values, value_of
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.host import ComposeHost
from straybit.targets.compose.node_names import container_of

ELECTION_TIMEOUT_S = 30.0
RIVALS_TIMEOUT_S = 3.0
"""How long to wait for all but one leader to step down. A sharded store keeps several."""
LEADER_POLL_S = 0.2
MIN_TIMEOUT_S = 3.0
"""Each command that times out takes a new shell, which is slow."""


@dataclass(frozen=True)
class CommandClient:
    """See `Client`. The value of a write is its id."""

    services: ComposeServices
    container: str
    write_command: str
    read_command: str

    def write(self, key: str, value: bytes) -> None:
        """See Client."""
        text = _with_variables(self.write_command, ID=value.decode())
        _run(self.services, self.container, UserCommand("write", text, OPERATION_TIMEOUT_S))

    def read(self, keys: Collection[str]) -> CountedValues:
        """See Client. A changed id counts even if the node has the right one, too."""
        # A warning may name the very ids that the node has lost.
        command = UserCommand("read", self.read_command, OPERATION_TIMEOUT_S, hides_warnings=True)
        output = _run(self.services, self.container, command)
        counts = count_values(output)
        values = {key: value_of(key) for key in counts}
        return CountedValues(values | find_changed_values(output, keys), counts)


class KeyCommands(KeyClient):
    """See `KeyClient`. `commands` has the texts of `put`, `get` and `delete`. Thread-safe."""

    starts_processes = True

    def __init__(
        self,
        services: ComposeServices,
        container: str,
        commands: Mapping[str, str],
        timeout_s: float = OPERATION_TIMEOUT_S,
    ) -> None:
        self._run = partial(_run, services, container)
        self._commands = commands
        self._timeout_s = timeout_s
        if "delete" in commands:
            self.kinds |= {Kind.DELETE}

    def put(self, key: str, value: bytes) -> None:
        """See KeyClient."""
        self._output_of("put", KEY=key, VALUE=value.decode())

    def get(self, key: str) -> bytes | None:
        """See KeyClient."""
        return self._output_of("get", KEY=key).strip().encode(errors="replace") or None

    def delete(self, key: str) -> None:
        """See KeyClient."""
        self._output_of("delete", KEY=key)

    def _output_of(self, name: str, **variables: str) -> str:
        text = _with_variables(self._commands[name], **variables)
        return self._run(UserCommand(name, text, self._timeout_s, hides_warnings=name == "get"))


def _with_variables(command: str, **variables: str) -> str:
    """Replacing the text also works inside single quotes, and in an image without a shell."""
    for name, value in variables.items():
        command, count = re.subn(rf"\${name}\b|\$\{{{name}\}}", value, command)
        if not count:
            command = f"export {name}={value}\n{command}"
    return command


def _run(services: ComposeServices, container: str, command: UserCommand) -> str:
    began = time.monotonic()
    try:
        return services.shells.run(container, command)
    except BackendError as error:
        if time.monotonic() - began >= command.timeout_s:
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
        prints_all=True,
        keeps_data_s=services.hints.keeps_data_s,
        advice=(
            "`write` must store `$$ID`, with two dollar signs in a compose file, "
            "and fail unless that was acknowledged. `read` must print every id."
        ),
    )


def key_store(host: ComposeHost) -> DataStore | None:
    """Return the store that `put` and `get` reach, if there are such commands."""
    services = host.services
    hints = services.hints
    by_key = {key: _by_node(host, hints.commands[key]) for key in ("put", "get", "delete")}
    puts, gets = by_key["put"], by_key["get"]
    if not puts:
        return None

    def connect(node: str, timeout_s: float = OPERATION_TIMEOUT_S) -> KeyCommands:
        commands = {key: by_node[node] for key, by_node in by_key.items() if node in by_node}
        if not services.shells.has_shell(container_of(node)):
            timeout_s = OPERATION_TIMEOUT_S  # there, ending a command takes a helper container
        return KeyCommands(services, container_of(node), commands, max(timeout_s, MIN_TIMEOUT_S))

    return DataStore(
        "`put` and `get`",
        {node: KeyAccess(connect(node)) for node in {**puts, **gets}},
        only_read=frozenset(gets.keys() - puts.keys()),
        only_written=frozenset(puts.keys() - gets.keys()),
        reads_singly=True,
        connect=connect,
        is_only_mixed=bool(hints.write),
        keeps_data_s=hints.keeps_data_s,
        advice=(
            "`put` must store `$$VALUE` under `$$KEY`, with two dollar signs in a compose file, "
            "and fail unless that was acknowledged. `get` must print only the value, "
            "and succeed without any output if there is none."
        ),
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
