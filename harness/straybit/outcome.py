"""The possible outcomes of a trial, and the pure function that assigns one to each trial."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import StrEnum

import msgspec


class Outcome(StrEnum):
    """How a trial ended. The members are in order of precedence, worst first."""

    INVALID = "INVALID"
    SPREAD = "SPREAD"
    LATENT = "LATENT"
    SILENT = "SILENT"
    NOTICED = "NOTICED"
    CRASH = "CRASH"
    HANG = "HANG"
    DEGRADED = "DEGRADED"
    DETECTED = "DETECTED"
    MASKED = "MASKED"

    @property
    def rank(self) -> int:
        """Position in the order of precedence: 0 is INVALID, and higher is better."""
        return _RANK[self]

    @property
    def words(self) -> str:
        """The outcome in plain words, as terminals and reports show it."""
        return _WORDS[self]

    @property
    def label(self) -> str:
        """The constant, for people who must type it, with its words if it needs them."""
        return f"{self} ({self.words})" if self in _NEED_WORDS else str(self)


_RANK = {outcome: rank for rank, outcome in enumerate(Outcome)}

_WORDS = {
    Outcome.INVALID: "no verdict",
    Outcome.SPREAD: "spread",
    Outcome.LATENT: "delayed damage",
    Outcome.SILENT: "nobody noticed",
    Outcome.NOTICED: "detected too late",
    Outcome.CRASH: "crashed",
    Outcome.HANG: "hung",
    Outcome.DEGRADED: "degraded",
    Outcome.DETECTED: "detected",
    Outcome.MASKED: "harmless",
}

_NEED_WORDS = frozenset({Outcome.LATENT, Outcome.SILENT, Outcome.NOTICED, Outcome.MASKED})
"""The constants that don't explain themselves."""

WORDS_WIDTH = max(map(len, _WORDS.values()))
"""The width of a column that fits the words of any outcome."""

DANGEROUS = frozenset({Outcome.SPREAD, Outcome.LATENT, Outcome.SILENT, Outcome.CRASH, Outcome.HANG})
"""Outcomes that make a bit count as dangerous in a campaign.

NOTICED and DEGRADED are shown separately.
"""

LUCK = frozenset({"parse", "client:parse"})
"""Detections by luck: no check caught the flip, but the bytes could not be parsed.

A flip of a different bit might have gone undetected.
"""


_OUTCOME_PHRASES = {
    Outcome.INVALID: "proved nothing",
    Outcome.SPREAD: "spread wrong values to other servers",
    Outcome.LATENT: "did delayed damage",
    Outcome.SILENT: "did damage that nobody noticed",
    Outcome.NOTICED: "{were} detected too late",
    Outcome.CRASH: "crashed a service",
    Outcome.HANG: "made a service hang",
    Outcome.DEGRADED: "disturbed the system, but damaged no data",
    Outcome.DETECTED: "{were} rejected",
    Outcome.MASKED: "{were} harmless",
}


def describe_outcome(outcome: Outcome, count: int = 1) -> str:
    """Return the end of a sentence that says what `count` corrupted messages did."""
    return _OUTCOME_PHRASES[outcome].format(were="was" if count == 1 else "were")


def in_words(name: str) -> str:
    """Return the words of the outcome with this name. Return any other name unchanged."""
    return Outcome(name).words if name in Outcome.__members__ else name


class Evidence(msgspec.Struct, frozen=True, kw_only=True):
    """The facts observed in one trial.

    `delivered`: every flip reached its receiver.
    `golden_ok`: the system was steady before the flip, and nothing else casts doubt on the trial.
    `host_ok`: the machine neither stopped a service nor lost evidence.
    `spread`: how many nodes got the wrong value from a peer, not from the flipped message.
    All replicas of one client write count as its receiver.
    `adopted`: the receiver held or stored the wrong value.
    `served`: a client or a state read returned it.
    `latent`: nothing differed until the aftershock revealed the damage.
    `detected_by`: names of the defences that noticed *this* trial's request, key, message or entry.
    An alarm that names only a balancer or a link belongs to the run and is not listed here.
    `crashed`: services whose process exited by itself.
    `hung`: no progress within the budget, or a client that had to be killed.
    `lost`: a request was not served.
    `degraded`: a description of each exceeded budget.
    `recovered`: the system became steady again, however late.
    """

    delivered: bool
    golden_ok: bool = True
    host_ok: bool = True
    spread: int = 0
    latent: bool = False
    adopted: bool = False
    served: bool = False
    detected_by: tuple[str, ...] = ()
    crashed: tuple[str, ...] = ()
    hung: bool = False
    lost: bool = False
    degraded: tuple[str, ...] = ()
    recovered: bool = True

    @property
    def wrong(self) -> bool:
        """Whether something differs from the baseline, at the receiver or in what it served."""
        return self.adopted or self.served


class Row(msgspec.Struct, frozen=True):
    """One row of the table: the outcome, its meaning in words, and the rule that decides it."""

    outcome: Outcome
    meaning: str
    holds: Callable[[Evidence], bool]


TABLE: tuple[Row, ...] = (
    Row(
        Outcome.INVALID,
        "the trial proves nothing: the flip was not delivered, "
        "the system was not steady before it, "
        "or the machine was overloaded; never counted, and never a success",
        lambda evidence: not (evidence.delivered and evidence.golden_ok and evidence.host_ok),
    ),
    Row(
        Outcome.SPREAD,
        "a server that never received the flipped message holds the wrong value",
        lambda evidence: evidence.spread > 0,
    ),
    Row(
        Outcome.LATENT,
        (
            "nothing differed at first, but an ordinary event later, such as a restart, "
            "revealed the damage"
        ),
        lambda evidence: evidence.latent,
    ),
    Row(
        Outcome.SILENT,
        "wrong data was stored or returned to a client, and nobody noticed",
        lambda evidence: evidence.wrong and not evidence.detected_by,
    ),
    Row(
        Outcome.NOTICED,
        "wrong data was stored or returned to a client, although the flip was detected",
        lambda evidence: evidence.wrong,
    ),
    Row(Outcome.CRASH, "a process exited", lambda evidence: bool(evidence.crashed)),
    Row(Outcome.HANG, "no progress within the time limit", lambda evidence: evidence.hung),
    Row(
        Outcome.DEGRADED,
        "all data is right, but a request was not served, the system did not recover in time, "
        "or it treats a healthy server as failed",
        lambda evidence: (
            bool(evidence.degraded)
            or not evidence.recovered
            or (evidence.lost and not evidence.detected_by)
        ),
    ),
    Row(
        Outcome.DETECTED,
        "a defence or a client detected the flip, and no wrong data was used",
        lambda evidence: bool(evidence.detected_by),
    ),
    Row(Outcome.MASKED, "nothing differs, and nothing was detected", lambda _: True),
)
"""The first matching row wins. docs/reference/verdicts.md has a generated copy."""


def judge(evidence: Evidence) -> Outcome:
    """Return the outcome of this evidence: the first row of `TABLE` that matches."""
    return next(row.outcome for row in TABLE if row.holds(evidence))


def by_luck(detected_by: Sequence[str]) -> bool:
    """Return whether the flip was detected, but only by luck (see `LUCK`)."""
    return bool(detected_by) and LUCK.issuperset(detected_by)
