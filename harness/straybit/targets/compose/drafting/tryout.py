"""Try the usual commands of known stores, and the user's own, before drafting a description."""

from __future__ import annotations

import itertools
import secrets
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S
from straybit.chaos.workload.values import make_key, value_of
from straybit.targets.compose.containers.health import MAX_COMMANDS_AT_ONCE
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.description.blanks import BLANK_COMMAND
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.drafting.recognition import (
    RETRY_INTERVAL_S,
    START_TIMEOUT_S,
    KnownNode,
)
from straybit.targets.compose.drafting.seen import SeenCluster, TriedCommand
from straybit.targets.compose.system.data_commands import CommandConnection

Errors = dict[str, str]
"""The error of a command in each container where it has failed."""


class CommandTryout:
    """Tries the shell commands for the nodes of known stores, before `init` drafts them.

    Where the description has the user's own commands, it runs those instead.
    """

    def __init__(
        self, services: ComposeServices, nodes: Mapping[str, KnownNode], description: Description
    ) -> None:
        self._services = services
        self._nodes = dict(nodes)
        self._description = description
        self._errors: dict[str, Errors] = defaultdict(dict)
        self._keys = map(partial(make_key, secrets.randbits(32)), itertools.count())
        self._acknowledged: list[str] = []
        self.shown: dict[str, bytes] = {}
        """For each container, a newly written id that its `read` has printed."""

    def results(self) -> dict[str, dict[str, TriedCommand]]:
        """Return the shell commands that `init` has tried, by setting (like `read`) and service.

        Each comes with its error, if it has failed.
        """
        results: dict[str, dict[str, TriedCommand]] = {}
        for key, errors in self._errors.items():
            by_service = results[key] = {}
            for name, text in self._known_commands(key).items():
                command = TriedCommand(text, self._nodes[name].error or errors.get(name, ""))
                first = by_service.setdefault(service_of(name), command)
                if command != first and not first.error:
                    error = command.error or "each container of the service needs another command"
                    by_service[service_of(name)] = TriedCommand(text, error)
        return results

    # -- data --------------------------------------------------------------------------------------

    def try_data(self) -> None:
        """Run the `write` and `read` commands until every node shows a newly written id.

        Nodes that are not the leader may refuse the writes.
        """
        writes = self._runnable("write")
        reads = self._runnable("read")

        def write_and_read() -> Errors:
            self._on_each(self._write, writes)
            return self._on_each(self._read, reads)

        _retry(write_and_read)

    def _write(self, name: str, command: str) -> None:
        key = next(self._keys)
        CommandConnection(self._services, name, {"write": command}).add(key, value_of(key))
        self._acknowledged.append(key)

    def _read(self, name: str, command: str) -> None:
        values = CommandConnection(self._services, name, {"read": command}).read(())
        keys = [key for key in self._acknowledged if key in values]
        if not keys:
            raise BackendError(f"`read` in {name} printed no id that `write` has stored")
        self.shown[name] = values[keys[0]]

    # -- the other commands ------------------------------------------------------------------------

    @property
    def has_traffic(self) -> bool:
        """Whether the description has a `traffic` command that `init` can run."""
        return bool(self._runnable("traffic"))

    def send_traffic(self) -> None:
        """Run each `traffic` command once, to exercise the application."""
        commands = self._runnable("traffic")
        self._errors["traffic"] = self._on_each(partial(self._run, "traffic"), commands)

    def try_cluster(self, cluster: SeenCluster) -> None:
        """Try the usual `healthy` and `state` commands on the nodes of a known store.

        These commands may depend on the number of nodes, which is only known now.
        """
        names = [name for name in self._nodes if service_of(name) in cluster.services]
        roles = [self._nodes[name].match.role for name in names]
        keepers = sum(bool(role.files) for role in roles)
        for name, role in zip(names, roles, strict=True):
            node = self._nodes[name]
            match = node.match.with_variables(count=roles.count(role), keepers=keepers)
            self._nodes[name] = KnownNode(match, node.error)

        for key in ("healthy", "state"):
            if not self._description.commands.get(key):
                self._errors[key] |= _retry(partial(self._try_once, key, names))

    def _try_once(self, key: str, names: Collection[str]) -> Errors:
        commands = {name: text for name, text in self._runnable(key).items() if name in names}
        return self._on_each(partial(self._run, key), commands)

    # -- running commands --------------------------------------------------------------------------

    def _known_commands(self, key: str) -> dict[str, str]:
        templates = {name: node.match.role.commands.get(key) for name, node in self._nodes.items()}
        return {name: self._nodes[name].command(text) for name, text in templates.items() if text}

    def _runnable(self, key: str) -> dict[str, str]:
        if own := self._services.by_container(
            self._services.in_services(self._description.commands.get(key, {}))
        ):
            return {name: text for name, text in own.items() if text != BLANK_COMMAND}
        known = self._known_commands(key)
        return {name: text for name, text in known.items() if not self._nodes[name].error}

    def _run(self, key: str, name: str, command: str) -> str:
        return self._services.run(name, UserCommand(key, command, OPERATION_TIMEOUT_S))

    def _on_each(self, run: Callable[[str, str], object], commands: Mapping[str, str]) -> Errors:
        errors = {}

        def run_one(name: str) -> None:
            try:
                run(name, commands[name])
            except (BackendError, TimeoutError) as error:
                errors[name] = str(error)

        LIVE.together([partial(run_one, name) for name in commands], at_once=MAX_COMMANDS_AT_ONCE)
        return errors


def _retry(attempt: Callable[[], Errors]) -> Errors:
    """Repeat an attempt to run commands until it has no errors or time is up; return its errors."""
    errors: Errors = {}

    def run() -> Iterable[str]:
        nonlocal errors
        errors = attempt()
        return errors

    await_no_problems(run, LIVE, START_TIMEOUT_S, every_s=RETRY_INTERVAL_S)
    return errors
