"""The commands `write`, `read`, `put`, `get`, `delete` and `leader` of x-straybit."""

from __future__ import annotations

import re
import time
from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from typing_extensions import override

from straybit.backends import BackendError
from straybit.chaos.workload.connections.connection import Kind, LeaderQuery
from straybit.chaos.workload.connections.keys import (
    BatchReader,
    CountedValues,
    Deleter,
    KeyConnection,
)
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S, Store
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.writes.pairs import values_in

MIN_TIMEOUT_S = 3.0
"""The shortest time limit for a command. One that times out takes a new shell, which is slow."""

_KINDS = {
    "write": Kind.ADD,
    "read": Kind.SCAN,
    "put": Kind.PUT,
    "get": Kind.GET,
    "delete": Kind.DELETE,
    "leader": Kind.LEADER,
}
_ADVICE = {
    Kind.SCAN: (
        "`write` must store `$$ID`, with two dollar signs in a compose file, "
        "and fail unless that was acknowledged. `read` must print every id."
    ),
    Kind.GET: (
        "`put` must store `$$VALUE` under `$$KEY`, with two dollar signs in a compose file, "
        "and fail unless that was acknowledged. `get` must print only the value, "
        "and succeed without any output if there is none."
    ),
}


@dataclass(frozen=True)
class CommandConnection(KeyConnection, BatchReader, Deleter, LeaderQuery):
    """A store client that works by running the user's commands, such as `write`, in a container.

    `commands` are by their keys in the description. Thread-safe.
    """

    services: ComposeServices
    container: str
    commands: Mapping[str, str]
    timeout_s: float = OPERATION_TIMEOUT_S

    starts_processes = True

    @override
    def add(self, key: str, value: bytes) -> None:
        """Store a value by running the user's `write` command with the value as `$ID`.

        The key is not stored, since it can be derived from the value.
        """
        self.run("write", ID=value.decode())

    @override
    def read(self, keys: Collection[str]) -> CountedValues:
        return values_in(self.run("read"), keys)

    @override
    def put(self, key: str, value: bytes) -> None:
        self.run("put", KEY=key, VALUE=value.decode())

    @override
    def get(self, key: str) -> bytes | None:
        return self.run("get", KEY=key).strip().encode(errors="replace") or None

    @override
    def delete(self, key: str) -> None:
        self.run("delete", KEY=key)

    @override
    def require_leader(self) -> None:
        self.run("leader")

    def run(self, name: str, quoted: Mapping[str, str] | None = None, **words: str) -> str:
        """Run one of the user's data commands, such as `read`, and return its output.

        `words` replace variables in its text, and `quoted` are set as environment variables.
        """
        text = _with_variables(self.commands[name], **words)
        # A warning may name the very ids that the node has lost.
        is_read = name in ("read", "get")
        hides_warnings = is_read or self.services.is_visitor(self.container)
        command = UserCommand(name, text, self.timeout_s, hides_warnings, quoted or {})
        began = time.monotonic()
        try:
            return self.services.run(self.container, command)
        except BackendError as error:
            if time.monotonic() - began >= self.timeout_s:
                raise TimeoutError(str(error)) from None
            raise


def _with_variables(command: str, **variables: str) -> str:
    """Fill variables such as `$ID` into a shell command, or export those that it does not name.

    Replacing the text also works inside single quotes, and in an image without a shell.
    """
    for name, value in variables.items():
        command, count = re.subn(rf"\${name}\b|\$\{{{name}\}}", value, command)
        if not count:
            command = f"export {name}={value}\n{command}"
    return command


def _commands_by_node(host: ComposeHost) -> dict[str, dict[str, str]]:
    services = host.services
    commands: dict[str, dict[str, str]] = defaultdict(dict)
    for key in _KINDS:
        own = services.in_services(services.description.commands[key])
        for container, command in services.by_container(own).items():
            commands[host.node_of(container)][key] = command
    return commands


def command_clients(host: ComposeHost) -> Store | None:
    """Return a store whose clients run the user's commands, such as `write` and `read`.

    It covers all nodes that have such commands. Return None if there are none.
    """
    services = host.services
    description = services.description
    commands = _commands_by_node(host)
    if not commands:
        return None

    def connect(node: str, timeout_s: float) -> CommandConnection:
        container = container_of(node)
        # Without a shell, ending a command takes a helper container.
        if timeout_s < OPERATION_TIMEOUT_S and not services.shells.has_shell(container):
            timeout_s = OPERATION_TIMEOUT_S
        own = commands.get(node) or _commands_by_node(host)[node]  # it may have joined later
        return CommandConnection(services, container, own, max(timeout_s, MIN_TIMEOUT_S))

    return Store(
        "`write` and `read`" if services.in_services(description.write) else "`put` and `get`",
        {node: {_KINDS[key] for key in by_key} for node, by_key in commands.items()},
        connect,
        keeps_data_s=description.keeps_data_s,
        advice=_ADVICE,
    )
