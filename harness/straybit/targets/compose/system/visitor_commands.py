"""Wrap the visitor's `write` and `read` commands, and recorded visits, for the workload."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from typing_extensions import override

from straybit.backends import BackendError
from straybit.chaos.history.visitor import name_store
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import Store
from straybit.quoting import gate
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.system.data_commands import CommandConnection
from straybit.targets.compose.writes.clients import ApplicationClient, Written
from straybit.targets.compose.writes.pairs import EditingPair, VisitorPair
from straybit.targets.compose.writes.proof import MAX_QUOTED_LENGTH, OTHER_CASE

WRITTEN = "WRITTEN"
MAX_WRITTEN_BYTES = 32 * 1024


class CommandClient(ApplicationClient):
    """A client that writes through the application with the visitor's `write` and `read`."""

    starts_processes = True
    advice = (
        "`write` must send `$$ID`, with two dollar signs, and fail unless that was acknowledged. "
        "`read` must print that id once it is stored."
    )

    def __init__(self, commands: CommandConnection) -> None:
        self._commands = commands
        self._outputs: dict[str, str] = {}
        self._latest = ""

    @property
    @override
    def asks_for_one(self) -> bool:
        return self._reads("ID") or self._reads(WRITTEN)

    @property
    @override
    def read_name(self) -> str:
        return f"`read` of {self._commands.container}"

    @override
    def write(self, id: str) -> Written:
        output = self._run("write", ID=id)
        self._latest = id
        if not self._reads(WRITTEN):
            return {}
        if len(output.encode()) > MAX_WRITTEN_BYTES or "\0" in output:
            raise BackendError(
                f"`write` may print {MAX_WRITTEN_BYTES // 1024} KiB of text for $${WRITTEN}"
            )
        return {WRITTEN: output}

    @override
    def read(self, id: str, written: Written) -> str:
        if not self.asks_for_one:
            return self._run("read")
        return self._run("read", {WRITTEN: "", **written}, ID=id)

    @override
    def quote_outputs(self) -> Iterator[str]:
        for name, output in self._outputs.items():
            start = " ".join(gate.mask(output[:MAX_WRITTEN_BYTES]).split())[:MAX_QUOTED_LENGTH]
            yield f"`{name}` has printed: {start or 'nothing'}"
        output = self._outputs.get("read", "")
        if self._latest not in output and self._latest in output.lower():
            yield OTHER_CASE

    def _reads(self, variable: str) -> bool:
        return bool(re.search(rf"\$\{{?{variable}\b", self._commands.commands["read"]))

    def _run(self, name: str, quoted: Mapping[str, str] | None = None, **words: str) -> str:
        output = self._outputs[name] = self._commands.run(name, quoted, **words).strip()
        return output


def command_pairs(
    services: ComposeServices, description: Description
) -> dict[str, ApplicationClient]:
    """Return a client for each pair of the user's `write` and `read` commands in the visitor.

    The result maps the pair's name in the description to its client.
    """
    clients: dict[str, ApplicationClient] = {}
    for node in filter(services.is_visitor, description.write):
        commands = {"write": description.write[node], "read": description.read[node]}
        clients[node] = CommandClient(CommandConnection(services, node, commands))
    return clients


def store_of(
    node: str, client: ApplicationClient, keeps_data_s: float | None
) -> tuple[Store, VisitorPair]:
    """Wrap a client of the application, such as a recorded visit, so the workload can use it.

    Return a `Store` whose writes and reads go through that client, and its only connection.
    """
    pair = EditingPair(client) if client.edits else VisitorPair(client)
    read = Kind.GET if pair.reads_singly else Kind.SCAN
    store = Store(
        name_store(node),
        {node: {Kind.ADD, read}},
        lambda _node, _timeout_s: pair,
        keeps_data_s=keeps_data_s,
        advice={read: client.advice},
        may_lose_login=client.may_lose_login,
    )
    return store, pair
