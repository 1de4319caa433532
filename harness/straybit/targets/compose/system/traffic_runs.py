"""Run an application's traffic, and read its state, without repairing any damage.

Theory of operation.
Baseline runs of the traffic, each after a reset, show which lines the `state` commands print.
Any other line is damage.
A missing or repeated line is damage only if the traffic passed:
otherwise, a service may simply have rejected the message and stored nothing.
Measuring must repair nothing: during a trial, the reset is skipped if there is damage
or if it would erase the workload's data,
and the traffic waits while it could rewrite a lost line.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.history.problems import Problem
from straybit.chaos.trial.states import Lacking, compare_states
from straybit.target import QUIET_S, Answer, State
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.evidence.state_reader import ExpectedLines, StateReader
from straybit.targets.compose.system.traffic_answers import (
    describe_failure,
    find_failures,
    has_failed,
)

RECENT_STATE_S = 0.02
"""How recent a reading of the state must be to be used again before the traffic runs."""

Send = Callable[[], Iterable[Answer]]
"""Runs the traffic once."""


@dataclass
class _TrafficStatus:
    """What is known from the latest runs of the user's traffic, such as whether they passed."""

    is_settled: bool = True
    """Whether no request of a failed run, or from during a fault, can still be in flight."""
    is_exact: bool = False
    """Whether the state comes from exactly one run that passed."""
    is_complete: bool = True
    """Whether a run has passed since the last reset."""
    has_recovered: bool = True
    """Whether the traffic has passed since the last trial or fault of a service began."""
    was_disturbed: bool = False
    """Whether a fault other than a flip may have left a node lagging behind."""
    wrong_answers: list[Answer] = field(default_factory=list)
    """The last wrong answers during the recovery."""


class TrafficRuns:
    """Runs the user's `traffic`, `reset` and `state` commands so that they erase no sign of damage.

    `send` runs the traffic once, and is None if there is none. `is_cluster` means that the nodes
    also exchange messages without any traffic. `forbids_reset` returns whether `reset` would erase
    the workload's data.
    """

    def __init__(
        self,
        services: ComposeServices,
        send: Send | None,
        *,
        is_cluster: bool,
        forbids_reset: Callable[[], bool],
    ) -> None:
        self._services = services
        self._send = send or list
        self._is_cluster = is_cluster
        self._forbids_reset = forbids_reset
        self.has_traffic = send is not None
        self.last_run_at = 0.0
        self._state = StateReader(services)
        self._status = _TrafficStatus()
        self._resetting = threading.Lock()
        """A lock held from a reset to the end of its traffic, while the state may differ."""

    # -- what the latest runs have shown -----------------------------------------------------------

    @property
    def is_complete(self) -> bool:
        """Whether the user's traffic has passed since the data was last reset."""
        return self._status.is_complete

    @property
    def wrong_answers(self) -> Sequence[Answer]:
        """The latest wrong replies that the user's `traffic` command got during a recovery."""
        return self._status.wrong_answers

    def forget(self) -> None:
        """Clear the recorded results of the user's `traffic` command, after a repair between tests.

        The application then counts as working until the next fault.
        """
        self._status = _TrafficStatus()

    def require_new_run(self) -> None:
        """Count the application as recovered only after the user's traffic has passed again."""
        self._status.has_recovered = False

    def begin_trial(self) -> None:
        """Reset what is known of the user's `traffic` command as a trial begins.

        The command must then pass again before the application counts as recovered. Only two facts
        are kept: whether requests may still be in flight, and whether it has passed since the last
        `reset`.
        """
        self._status = _TrafficStatus(
            is_settled=self._status.is_settled,
            is_complete=self._status.is_complete,
            has_recovered=False,
        )

    def note_disturbance(self) -> None:
        """Record that a fault has begun or ended, so the user's `traffic` command must pass again.

        Until it does, the application does not count as recovered.
        """
        self._status.is_settled = False
        self._status.is_exact = False
        self._status.was_disturbed = True
        self._status.has_recovered = False
        self._status.wrong_answers = []
        self._state.invalidate()

    # -- runs --------------------------------------------------------------------------------------

    def run(self) -> list[Answer]:
        """Run the user's traffic once without resetting the data, and return its results."""
        answers = list(self._send())
        self.last_run_at = time.monotonic()
        # A wrong answer ends its request. After any other failure, the request may still be open.
        self._status.is_settled = all(answer.wrong for answer in answers if has_failed(answer))
        self._status.is_complete |= not describe_failure(answers)
        self._state.invalidate()
        return answers

    def try_once(self) -> Sequence[Problem]:
        """Run the user's traffic and return its failure, unless it passed since the last fault."""
        return [] if self._status.has_recovered else self.try_again()

    def try_again(self) -> Sequence[Problem]:
        """Run the user's `traffic` command as a probe, and return its first failure, if any.

        If the stored data shows damage that the traffic could overwrite, return that damage
        instead, and run nothing.
        """
        if evidence := self.find_evidence():
            return evidence
        was_settled = self._status.is_settled
        answers = self.reset_and_run()
        wrong_answers = [answer for answer in answers if answer.wrong]
        # After an unfinished run, a wrong answer may be that run's late result.
        if wrong_answers and was_settled:
            self._status.wrong_answers = wrong_answers
        failures = find_failures(answers)[:1]
        self._status.has_recovered = not failures
        return failures

    def reset_and_run(self) -> list[Answer]:
        """Run the user's `reset` and `traffic` commands once, and return the traffic's results.

        The reset is skipped if it would hide damage, or erase the workload's data.
        """
        status = self._status
        # Once a fault has begun, a reset that prepares no traffic could only hide a loss.
        needs_reset = self.has_traffic or not status.was_disturbed
        has_reset = needs_reset and bool(self._services.description.reset)
        is_reset = not has_reset and status.is_settled and not status.was_disturbed
        with self._resetting if has_reset else nullcontext():
            if has_reset and not self._forbids_reset() and not self.is_damaged():
                status.is_complete = False
                with suppress(BackendError):  # the fault may have stopped that service
                    self._services.reset()
                    is_reset = status.is_settled
            answers = self.run()
        status.is_exact = is_reset and not describe_failure(answers)
        return answers

    # -- the state ---------------------------------------------------------------------------------

    def golden(self) -> State:
        """Return the value that means "no damage" for the output of the user's `state` commands.

        It maps each service to its differences from the baseline runs, which are none.
        """
        return {service: {} for service in self._services.baseline_states}

    def read_state(self) -> State:
        """Run the user's `state` commands, and return the lines that differ from baseline runs."""
        status = self._status
        # After a reset, a node that rejects a message may get its line from a later one.
        may_lag = self._is_cluster and bool(self._services.description.reset)
        expected = ExpectedLines(
            all_in_time=status.is_complete,
            all_now=status.is_exact and not may_lag,
            no_more=status.is_exact,
        )
        return self._state.read(expected)

    def _recent_state(self) -> State:
        return self._state.latest if self._state.age_s < RECENT_STATE_S else self.read_state()

    def find_evidence(self) -> Sequence[Problem]:
        """Return the damage that the user's `state` commands show, before traffic can overwrite it.

        A failed `state` command counts as damage, too, since a wrong or lost value may be its
        cause.
        """
        reading = compare_states(self.golden(), self._recent_state())
        return reading.failures if reading.wrong or self._status.is_complete else ()

    def lacks_lines(self) -> bool:
        """Return whether some data from the baseline runs is missing, but may still arrive.

        This goes by the lines that the user's `state` commands print.
        """
        return any(isinstance(facts, Lacking) for facts in self._recent_state().values())

    def is_damaged(self) -> bool:
        """Return whether the user's `state` commands show other data than in the baseline runs."""
        return any(self._recent_state().values())

    def is_as_learned(self) -> bool:
        """Return whether the user's `state` commands show the same data as in the baseline runs.

        This first waits briefly for data that is still missing.
        """
        self.forget()
        LIVE.wait_until(lambda: not self.lacks_lines(), QUIET_S)
        return not self.is_damaged()

    def sample(self, keep: Callable[[State], None], *, min_age_s: float) -> None:
        """Run the user's `state` commands, and pass the result to a callback, unless they just ran.

        If the user's `reset` command is running, this first waits for it and for the traffic that
        follows.
        """
        with self._resetting:
            if self._state.age_s > min_age_s:
                keep(self._state.sample(ExpectedLines(all_in_time=False)))
