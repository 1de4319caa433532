"""Written histories, in which all goes well except for what a test changes.

The run starts at 10. The fault begins at 11, and ends at 14.
"""

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, reported
from straybit.chaos.history.records import (
    ClientAnswer,
    Damage,
    FaultPeriod,
    ProbeResult,
    ProbeRound,
    RecoveryStart,
    StateReading,
    TrialHistory,
)
from straybit.chaos.trial.budgets import budgets_with

from .conftest import receipt_of

REVERTED = 14.0


def flip_history(**changed):
    """Return a history in which b reads a changed message from a."""
    facts = {
        "budgets": budgets_with(),
        "start": 10.0,
        "compared": ("a", "b", "c"),
        "faults": [flip_period(receipt_of())],
        "reads": {0: 12.5},
        "reverted": REVERTED,
        "recovery": RecoveryStart(began=REVERTED, ended=REVERTED),
        "probes": [probe(0.0, 0.5)],
        "ended": 100.0,
    }
    return TrialHistory(**facts | changed)


def outage_history(*, probes=None, **changed):
    """Return a history in which b is killed, and a probe notices that."""
    symptom = probe(-2.0, -1.0, "b is down", stage=TrialStage.FAULT)
    facts = {
        "faults": [outage_period()],
        "reads": {},
        "probes": [symptom, *(probes or [probe(0.0, 0.5)])],
    }
    return flip_history(**facts | changed)


def flip_period(*receipts, **changed):
    """Return the period of a flip on the link from a to b."""
    facts = {"began": 11.0, "ended": REVERTED, "services": ("b",), "links": ("a:b",)}
    return FaultPeriod(name="1/a:b", receipts=receipts, **facts | changed)


def outage_period(**changed):
    """Return the period in which b is down."""
    facts = {"services": ("b",), "began": 11.0, "ended": REVERTED, "receipts": ("b has stopped",)}
    return FaultPeriod(
        name="Kill(host='b')",
        description="the outage of b",
        is_disruptive=True,
        is_outage=True,
        **facts | changed,
    )


def probe(began_s, ended_s, *problems, name="healthy", stage=TrialStage.RECOVERY):
    """Return a round of one probe, with times that count from the end of the fault.

    A problem that is only a line comes from a user's function.
    """
    failures = tuple(one if isinstance(one, Problem) else reported([one])[0] for one in problems)
    result = ProbeResult(name, REVERTED + began_s, REVERTED + ended_s, failures)
    return ProbeRound(stage, (result,))


def recovery_after(seconds):
    """Return the rounds of a quick probe that finds the system working after this long."""
    return [probe(seconds - 0.02, seconds - 0.01, "not yet"), probe(seconds - 0.01, seconds)]


def reading(*, wrong="", missing="", stage=TrialStage.RECOVERY, at=15.0, **others):
    """Return a state in which the services with these one-letter names are damaged."""
    return StateReading(
        stage=stage,
        at=at,
        wrong=tuple(Damage(name, "price", "5") for name in wrong),
        missing=tuple(Damage(name, "a line", "price 4", is_missing=True) for name in missing),
        **others,
    )


def driven(*answers):
    """Return the answers to the traffic that carried the fault."""
    return [ClientAnswer(TrialStage.FAULT, answer) for answer in answers]


def reread(*answers):
    """Return the answers to reading back after the recovery."""
    return [ClientAnswer(TrialStage.RECOVERY, answer) for answer in answers]
