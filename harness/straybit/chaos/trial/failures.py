"""Raise the errors of a trial, with its flips and the command that replays it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import NoReturn

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.validity import (
    choose_retry,
    why_invalid,
)
from straybit.chaos.errors import (
    InvalidTrial,
    Retry,
    TrialFailed,
)
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.acceptance import blame_harm
from straybit.chaos.trial.rot_expectations import (
    with_suggested_checks,
)


def with_context(history: TrialHistory, message: str) -> str:
    """Add a trial's log excerpt, flips and replay command to an error message."""
    lines = [message, history.last_output] if history.last_output else [message]
    lines += [f"flip: {flip}" for flip in history.flips]
    if history.replay:
        lines.append(f"replay: {history.replay}")
    return "\n".join(lines)


def fail(history: TrialHistory, message: str, *, unless: str = "") -> NoReturn:
    """Fail a trial by raising TrialFailed with the given message.

    If `unless` is not empty, raise InvalidTrial instead.
    It describes load on the test machine that explains the failure.
    """
    if unless:
        void(history, f"{unless}; {message}", Retry.SLOWER)
    message = with_suggested_checks(message, TrialFindings(history))
    raise TrialFailed(with_context(history, message), history.replay)


@contextmanager
def blaming_harm(history: TrialHistory, *, limit_s: float | None = None) -> Iterator[None]:
    """Mark any test failure in a `with` block as caused by the harm in a trial's history.

    A test can then accept that harm as a risk.
    """
    try:
        yield
    except TrialFailed as failure:
        blame_harm(failure, history, limit_s=limit_s)
        raise


def void(history: TrialHistory, reason: str, retry: Retry = Retry.NEVER) -> NoReturn:
    """End a trial without a verdict, by raising InvalidTrial.

    The message has the reason, the trial's flips and its replay command.
    """
    raise InvalidTrial(with_context(history, reason), history.replay, retry=retry)


def require_valid(findings: TrialFindings) -> None:
    """Raise InvalidTrial if the trial proves nothing."""
    if reason := why_invalid(findings):
        void(findings.history, reason, choose_retry(findings))
