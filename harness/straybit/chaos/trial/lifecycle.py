"""The states of a trial, and the one table of their transitions.

The usual way is NEW, FAULTY, REVERTED, RECOVERING, JUDGED. A scenario may skip states,
and `trial.watch` after the block goes from JUDGED back to RECOVERING.
A trial that has failed its test may end with EXPERIMENTING, which leaves its verdict as it is.
"""

from __future__ import annotations

from enum import Enum, auto


class TrialState(Enum):
    """The state of a trial in its lifecycle."""

    NEW = auto()
    FAULTY = auto()
    REVERTED = auto()
    RECOVERING = auto()
    JUDGED = auto()
    EXPERIMENTING = auto()
    ABANDONED = auto()


class TrialEvent(Enum):
    """An event that moves a trial from one state of its lifecycle to another."""

    BEGIN = auto()
    REVERT = auto()
    RECOVER = auto()
    JUDGE = auto()
    EXPERIMENT = auto()
    RELEASE = auto()


NEW, FAULTY, REVERTED, RECOVERING, JUDGED, EXPERIMENTING, ABANDONED = TrialState
BEGIN, REVERT, RECOVER, JUDGE, EXPERIMENT, RELEASE = TrialEvent

TRANSITIONS = {
    NEW: {BEGIN: FAULTY, REVERT: NEW},
    FAULTY: {REVERT: REVERTED, RECOVER: RECOVERING, JUDGE: JUDGED, RELEASE: ABANDONED},
    REVERTED: {REVERT: REVERTED, RECOVER: RECOVERING, JUDGE: JUDGED, RELEASE: ABANDONED},
    RECOVERING: {REVERT: RECOVERING, RECOVER: RECOVERING, JUDGE: JUDGED, RELEASE: ABANDONED},
    JUDGED: {
        REVERT: JUDGED,
        RECOVER: RECOVERING,
        JUDGE: JUDGED,
        EXPERIMENT: EXPERIMENTING,
        RELEASE: JUDGED,
    },
    EXPERIMENTING: {RELEASE: JUDGED},
    ABANDONED: {REVERT: ABANDONED, RECOVER: ABANDONED, JUDGE: JUDGED},
}

RUNNING = frozenset({FAULTY, REVERTED, RECOVERING, EXPERIMENTING})
"""The states in which a trial uses its system."""


def describe_refusal(event: TrialEvent) -> str:
    """Return the error message for a trial that is used before it has begun, or run twice."""
    if event is BEGIN:  # the old receipts still exist, and would be mistaken for new ones
        return "this trial has already run; create a new one for each `with` block"
    return "this trial has not begun; use it in a `with` statement"
