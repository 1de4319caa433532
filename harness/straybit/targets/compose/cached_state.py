"""What the `state` commands of an application print, compared with its baseline runs."""

from __future__ import annotations

import time
from collections.abc import Mapping
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.quoting import gate
from straybit.target import Late, State
from straybit.targets.compose.health import MAX_COMMANDS_AT_ONCE
from straybit.targets.compose.services import ComposeServices

STATE_CACHE_S = 0.35
"""How long the state is cached while there is no traffic: about three times the cost of a read."""


class CachedState:
    """The lines that differ from those of baseline runs, by service."""

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._state: State = {}
        self._read_at = 0.0

    def get(self, *, is_exact: bool) -> State:
        """Return the state. Missing and repeated lines are damage only if `is_exact` is true."""
        if self.is_stale:
            self._state = self.read(is_exact=is_exact)
            self._read_at = time.monotonic()
        return self._state

    @property
    def is_stale(self) -> bool:
        """Whether `get` would run the commands."""
        return time.monotonic() - self._read_at > STATE_CACHE_S

    def read(self, *, is_exact: bool) -> State:
        """Like `get`, but without the cache. Thread-safe."""
        names = list(self._services.baseline_states)
        reads = [partial(self._differences, name, is_exact=is_exact) for name in names]
        results = LIVE.together(reads, at_once=MAX_COMMANDS_AT_ONCE)
        return dict(zip(names, results, strict=True))

    def invalidate(self) -> None:
        """Let the next `get` run the commands again."""
        self._read_at = 0.0

    def _differences(self, service: str, *, is_exact: bool) -> Mapping[str, object] | None:
        try:
            lines = self._services.read_state(service)
        except BackendError:
            return None
        baseline = self._services.baseline_states[service]
        wrong = baseline.compare(lines, is_exact=is_exact)
        # Without a reset, nothing removes lines on purpose. So a node must get them back.
        if not wrong and not self._services.hints.reset and baseline.lines - lines:
            return Late()
        return {fact: gate.mask(line) for fact, line in wrong.items()}
