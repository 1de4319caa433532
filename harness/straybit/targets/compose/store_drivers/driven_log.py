"""The replication log of a known store: its driver acts, and its nodes' output is the evidence."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.checkers.validity import describe_missing_logs
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.full_copy import OUTRUN, LoggedLine
from straybit.chaos.workload.connections.replication import ReplicationLog
from straybit.chaos.workload.connections.store import Store
from straybit.stores.capabilities import LogDriver
from straybit.stores.facts import FullCopyFacts
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import container_of


class _Postponement(NamedTuple):
    """A node's log line that says it has put off trimming its replication log.

    `log_end` is the position of that replication log's end when the line was read.
    """

    line: str = ""
    log_end: int = 0


class DrivenLog(ReplicationLog):
    """Access to a store's replication log, to make a node trim it while a replica is away.

    `is_temporary` means that straybit removes the store's containers after the run.
    """

    def __init__(
        self, store: Store, facts: FullCopyFacts, *, services: ComposeServices, is_temporary: bool
    ) -> None:
        self.clients = facts.clients
        self.max_in_flight = facts.max_in_flight
        self.advice = f"To make the log shorter, {facts.advice}."
        if facts.dropped:
            self.advice += " The nodes must also log to their output, at the default level."
        self._store = store
        self._facts = facts
        self._services = services
        self._is_temporary = is_temporary
        self._postponements: dict[tuple[str, int], _Postponement] = {}
        """The latest message on postponed trimming, by node and by the position to be trimmed."""

    @contextmanager
    def _driver(self, node: str) -> Iterator[LogDriver]:
        with self._store.connection(node) as connection:
            yield LogDriver.of(connection)

    @override
    def require_possible(self, away: Collection[str]) -> None:
        if self._facts.refusal and not self._is_temporary:
            raise UnsupportedError(
                f"outrun_log may leave {', '.join(away)} behind for good, so it needs a copy "
                "of the application. Remove `copy: false` from x-straybit"
            )
        witnesses = self._store.nodes if self._facts.dropped else away
        without_log = self._services.without_log()
        if missing := [node for node in witnesses if container_of(node) in without_log]:
            raise UnsupportedError(describe_missing_logs(OUTRUN, missing))

    def why_not_drafted(self) -> str:
        """Return why `init` should not draft a test in which a replica needs a full resync.

        Such a test could be slow, or have no verdict. Return "" if nothing speaks against it.
        """
        facts = self._facts
        try:
            for node in self._store.nodes:
                if not (lines := self._search(node, facts.greeting)):
                    return f"the output of {node} lacks the lines that would prove one"
                if self._size(node, greeting=lines[-1][1]) > facts.quick_size:
                    return f"trial.outrun_log() may take over a minute, unless you {facts.advice}"
        except OSError as error:
            return f"the size of its log is not known: {error}"
        return ""

    def _size(self, node: str, *, greeting: re.Match[str]) -> int:
        with self._driver(node) as driver:
            if driver.window_end() is not None:
                return self._window_size(node)
            return driver.log_size() or int(greeting.groupdict().get("size", 0))

    def _window_size(self, node: str) -> int:
        """Return how much of its replication log a node keeps for replicas that fall behind.

        That is the size that the node logged at its start, or else the store's default. If that
        default is below the real size, the test ends without a verdict.
        """
        lines = self._search(node, self._facts.window) if self._facts.window else []
        return int(lines[-1][1]["size"]) if lines else self._facts.default_window

    @override
    def disconnect(self, node: str, away: Collection[str]) -> None:
        hosts = {host for one in away for host in self._services.routes.hosts_of(container_of(one))}
        with self._driver(node) as driver:
            driver.drop_replicas(hosts)

    @override
    def end(self, leader: str) -> int:
        with self._driver(leader) as driver:
            return driver.log_end()

    @override
    def write_filler(self, leader: str) -> int:
        with self._driver(leader) as driver:
            return driver.write_filler()

    @override
    def trim(self, node: str) -> None:
        with self._driver(node) as driver:
            driver.trim_log()

    @override
    def has_dropped(self, node: str, position: int) -> bool:
        """Return whether a node has trimmed its replication log past the given position.

        If this is read from the node's log messages, only the last one about trimming counts. Older
        ones may name later positions, if the node's disk was restored since.
        """
        with self._driver(node) as driver:
            if (end := driver.window_end()) is not None:
                kept_until = self._find_postponement(node, position, driver).log_end
                return end - self._window_size(node) > position and end > kept_until
            if not self._facts.dropped:
                return driver.has_dropped(position)
        lines = self._search(node, f"{self._facts.dropped}|{self._facts.greeting}")
        return bool(lines) and int(lines[-1][1]["position"] or 0) > position

    def _find_postponement(self, node: str, position: int, driver: LogDriver) -> _Postponement:
        """Return a node's latest log message that it has put off trimming its replication log.

        The result also has the position at which the replication log ended when that message was
        first seen. Once the node no longer keeps that position, it has resumed trimming.
        """
        latest = self._postponements.get((node, position), _Postponement())
        lines = self._search(node, self._facts.postponed) if self._facts.postponed else []
        if lines and (line := lines[-1][1].string) != latest.line:
            latest = self._postponements[node, position] = _Postponement(line, driver.log_end())
        return latest

    @override
    def remove_filler(self, leader: str) -> None:
        with self._driver(leader) as driver:
            driver.remove_filler()

    @override
    def find_receipt(self, node: str, *, since: float) -> LoggedLine | None:
        return self._latest(node, self._facts.receipt, since)

    @override
    def find_refusal(self, node: str, *, since: float) -> LoggedLine | None:
        return self._latest(node, self._facts.refusal, since) if self._facts.refusal else None

    def _latest(self, node: str, pattern: str, since: float) -> LoggedLine | None:
        lines = [LoggedLine(at, match[0]) for at, match in self._search(node, pattern)]
        return lines[-1] if lines and lines[-1].at >= since else None

    def _search(self, node: str, pattern: str) -> list[tuple[float, re.Match[str]]]:
        """Search a node's recent log lines for a regular expression; return each match and time."""
        try:
            output = self._services.log(container_of(node))
        except BackendError as error:
            raise OSError(str(error)) from None
        matches = []
        for logged_at, line in output:
            if match := re.search(pattern, line):
                matches.append((min(self._services.clock.from_unix(logged_at), LIVE.now()), match))
        return matches
