"""The visitor's `write` and `read`. Each pair is a store of its own."""

from __future__ import annotations

import re
import secrets
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field

from typing_extensions import override

from straybit.backends import BackendError
from straybit.chaos.errors import TargetError
from straybit.chaos.history.visitor import name_store
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.keys import BatchReader, KeyConnection
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.values import make_key, value_of
from straybit.quoting import gate
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.system.data_commands import CommandConnection, values_in

WRITTEN = "WRITTEN"
MAX_WRITTEN_BYTES = 32 * 1024
MAX_QUOTED_LENGTH = 300

_ADVICE = (
    "`write` must send `$$ID`, with two dollar signs, and fail unless that was acknowledged. "
    "`read` must print that id once it is stored."
)


def _uses(command: str, variable: str) -> bool:
    return bool(re.search(rf"\$\{{?{variable}\b", command))


@dataclass(eq=False)
class VisitorPair(KeyConnection, BatchReader):
    """All threads share it, since a read may need what a write has printed."""

    commands: CommandConnection
    _written: dict[str, str] = field(default_factory=dict)
    _outputs: dict[str, str] = field(default_factory=dict)
    _latest: str = ""
    _last_shown: str = ""

    starts_processes = True

    @property
    def asks_for_one(self) -> bool:
        """Whether `read` takes an id. Otherwise, it prints all."""
        return any(_uses(self.commands.commands["read"], name) for name in ("ID", WRITTEN))

    @override
    def add(self, key: str, value: bytes) -> None:
        output = self._run("write", ID=value.decode())
        if _uses(self.commands.commands["read"], WRITTEN):
            if len(output.encode()) > MAX_WRITTEN_BYTES or "\0" in output:
                raise BackendError(
                    f"`write` may print {MAX_WRITTEN_BYTES // 1024} KiB of text for $${WRITTEN}"
                )
            self._written[key] = output
        self._latest = key

    @override
    def put(self, key: str, value: bytes) -> None:
        self.add(key, value)

    @override
    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        return values_in(self._run("read"), keys)

    @override
    def get(self, key: str) -> bytes | None:
        """See KeyConnection. A failure means that it is missing if other ids can be read."""
        try:
            is_shown = self._shows(key)
        except BackendError:
            if not self._shows_other_than(key):
                raise
            is_shown = self._shows_without_error(key)
        return value_of(key) if is_shown else None

    def _shows(self, key: str, *, like: str = "") -> bool:
        value = value_of(key).decode()
        written = self._written.get(like or key, "").replace(value_of(like or key).decode(), value)
        if value not in self._run("read", {WRITTEN: written}, ID=value):
            return False
        self._last_shown = key
        return True

    def _shows_without_error(self, key: str, *, like: str = "") -> bool:
        try:
            return self._shows(key, like=like)
        except BackendError:
            return False

    def _shows_other_than(self, key: str) -> bool:
        others = dict.fromkeys([self._last_shown, self._latest])
        return any(self._shows_without_error(other) for other in others if other not in ("", key))

    def _run(self, name: str, quoted: Mapping[str, str] | None = None, **words: str) -> str:
        output = self._outputs[name] = self.commands.run(name, quoted, **words).strip()
        return output

    def quote_outputs(self) -> Iterator[str]:
        """Yield a line on what each command has printed at its last success."""
        for name, output in self._outputs.items():
            start = " ".join(gate.mask(output[:MAX_WRITTEN_BYTES]).split())[:MAX_QUOTED_LENGTH]
            yield f"`{name}` has printed: {start or 'nothing'}"
        if self._has_changed_case():
            yield "That has the id in another case. Put the id in a field that keeps its case."

    def _has_changed_case(self) -> bool:
        """A wiki, for example, begins each title with a capital."""
        if not self._latest:
            return False
        value, output = value_of(self._latest).decode(), self._outputs.get("read", "")
        return value not in output and value in output.lower()

    def require_no_echo(self) -> None:
        """Raise TargetError if `read` prints an id that nobody has written."""
        key = make_key(secrets.randbits(32), 0)
        if self.asks_for_one and self._shows_without_error(key, like=self._latest):
            raise TargetError(
                f"`read` of {self.commands.container} prints an id that was never written, so it "
                "could show no loss. Ask for a reply that has the id only if it is stored."
            )


def visitors_stores(services: ComposeServices) -> Iterator[tuple[Store, VisitorPair]]:
    """Yield each pair with its store."""
    description = services.description
    for node in filter(services.is_visitor, description.write):
        commands = {"write": description.write[node], "read": description.read[node]}
        pair = VisitorPair(CommandConnection(services, node, commands))
        yield _store_of(node, pair, description.keeps_data_s), pair


def _store_of(node: str, pair: VisitorPair, keeps_data_s: float | None) -> Store:
    read = Kind.GET if pair.asks_for_one else Kind.SCAN
    return Store(
        name_store(node),
        {node: {Kind.ADD, read}},
        lambda _node, _timeout_s: pair,
        keeps_data_s=keeps_data_s,
        advice={read: _ADVICE},
    )
