"""End the wait for a recovery that a dead node rules out.

A node is *dead* if it has exited by itself, and nothing will start it again.
So is a single server that rejects its own files at each start.
The trial fails in any case then. But the others decide whether data is lost, too,
so the wait goes on for as long as they may still catch up.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from straybit.chaos.checkers.dependents import blameless
from straybit.chaos.checkers.failed_starts import rejects_its_files
from straybit.chaos.history.problems import short_name
from straybit.chaos.history.rot import MAX_EXITS
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.capabilities import SpotChecker


class DeadNodeWatch:
    """Finds the nodes that exit for good while a trial awaits the recovery, and records them."""

    def __init__(self, observer: Observer) -> None:
        self._observer = observer
        self._history = observer.history
        self._checks: dict[tuple[str, ...], list[Callable[[], bool]]] = {}

    def is_wait_in_vain(self) -> bool:
        """Return whether to stop waiting for a recovery because a node is down for good.

        That is so once no later probe can change the verdict.
        Call this after a round of probes has failed.
        """
        dead = self._history.dead = self._find_dead()
        return bool(dead) and self._have_others_settled(dead)

    def _find_dead(self) -> tuple[str, ...]:
        """Return the nodes that have exited and will not come back, so that recovery is hopeless.

        Callers that only lack another service are left out.
        So is a node that exited before a test's own repair ended,
        since that repair may have started it.
        """
        history = self._history
        since = history.recovery.ended if history.is_repair and history.recovery else -math.inf
        exited = self._observer.subject.system.find_dead(since)
        dead = dict.fromkeys([*exited, *self._find_rejecting()])
        excused = blameless(history)
        return tuple(node for node in dead if short_name(node) not in excused)

    def _find_rejecting(self) -> list[str]:
        """Return the stores without replicas that find their data files damaged at each start.

        A node with replicas is left out, since it may yet get a good copy of its files from them.
        """
        observer, history = self._observer, self._history
        if observer.workloads is None or history.is_repair:
            return []
        observer.fetch_exits()
        if len(history.exits) < MAX_EXITS:
            return []
        observer.fetch_notices()
        servers = sorted(observer.workloads.single_servers())
        return [node for node in servers if rejects_its_files(history, node)]

    def _have_others_settled(self, dead: tuple[str, ...]) -> bool:
        state = self._observer.read_state()
        silent = set(map(short_name, state.unresponsive)).difference(map(short_name, dead))
        if state.wrong or state.missing or silent:
            return False
        if dead not in self._checks:
            workloads = SpotChecker.among(self._observer.workloads or ())
            self._checks[dead] = [workload.watch_catch_up(dead) for workload in workloads]
        return all(has_settled() for has_settled in self._checks[dead])
