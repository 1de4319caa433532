"""What the `state` commands of an application print, compared with its baseline runs."""

from __future__ import annotations

import math
import time
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.trial.states import Lacking, Unreadable
from straybit.quoting import gate
from straybit.target import State
from straybit.targets.compose.containers.health import MAX_COMMANDS_AT_ONCE
from straybit.targets.compose.containers.services import ComposeServices


@dataclass(frozen=True, kw_only=True)
class ExpectedLines:
    """How strictly the output of the user's `state` commands must match that of baseline runs.

    That depends on how the user's `traffic` has run so far. An output line that no baseline run
    printed is always wrong.
    """

    all_in_time: bool
    """Whether a line that is missing now must come back in time."""
    all_now: bool = False
    """Whether a missing line is wrong at once."""
    no_more: bool = False
    """Whether a repeated line is wrong."""


class StateReader:
    """Runs the user's `state` commands, and finds the lines that differ from baseline runs."""

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self.latest: State = {}
        self._read_at = -math.inf

    @property
    def age_s(self) -> float:
        """The seconds since the `state` commands last ran; infinity if their output is outdated."""
        return time.monotonic() - self._read_at

    def invalidate(self) -> None:
        """Mark the cached output of the user's `state` commands as out of date."""
        self._read_at = -math.inf

    def read(self, expected: ExpectedLines) -> State:
        """Return and cache how the user's `state` output now differs from baseline runs."""
        self.latest = self.sample(expected)
        self._read_at = time.monotonic()
        return self.latest

    def sample(self, expected: ExpectedLines) -> State:
        """Run the user's `state` commands; return how the output differs from baseline runs.

        This is thread-safe.
        """
        names = list(self._services.baseline_states)
        reads = [partial(self._differences, name, expected) for name in names]
        results = LIVE.together(reads, at_once=MAX_COMMANDS_AT_ONCE)
        return dict(zip(names, results, strict=True))

    def _differences(self, name: str, expected: ExpectedLines) -> Mapping[str, object]:
        try:
            lines = self._services.read_state(name)
        except BackendError as error:
            return Unreadable(gate.mask(str(error)))
        baseline = self._services.baseline_states[name]
        missing = baseline.lines - lines
        if not expected.all_now:
            lines += missing
        if wrong := baseline.compare(lines, is_exact=expected.no_more):
            return {fact: gate.mask(line) for fact, line in wrong.items()}
        if missing and expected.all_in_time:
            count = missing.total()
            fact = "a line" if count == 1 else f"{count} lines, such as"
            return Lacking({fact: gate.mask(min(missing))})
        return {}
