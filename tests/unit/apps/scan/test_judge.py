"""Each line of the list, and that the first one that applies decides."""

import pytest

from straybit.apps.scan.judge import FlipEvidence, FlipResult, outcome_of, result_of
from straybit.engine.experiment.runner import Failure
from straybit.outcome import Outcome

WRONG = Failure(what="AssertionError: assert 39.99 == 19.99")


@pytest.mark.parametrize(
    ("evidence", "ending"),
    [
        (
            {
                "delivered": False,
                "check": "TLS",
                "hung": True,
                "wire": ("an error",),
                "failure": WRONG,
            },
            FlipResult.INVALID,
        ),
        ({"check": "a checksum", "hung": True, "failure": WRONG}, FlipResult.NOTICED),
        ({"hung": True, "wire": ("an error",), "failure": WRONG}, FlipResult.HUNG),
        ({"wire": ("an error",), "failure": WRONG, "state_differs": True}, FlipResult.NOTICED),
        ({"raised": ("SoldOut",), "failure": WRONG}, FlipResult.NOTICED),
        ({"wire": ("an error",), "failure": WRONG, "is_wrong": True}, FlipResult.RETURNED),
        ({"wire": ("the client asked again",), "is_wrong": True}, FlipResult.PASSED),
        ({"failure": WRONG, "state_differs": True}, FlipResult.RETURNED),
        ({"state_differs": True}, FlipResult.STORED),
        ({}, FlipResult.PASSED),
    ],
)
def test_the_first_line_that_applies_decides(evidence, ending):
    """The first rule that applies decides the ending, and evidence for later rules is ignored."""
    assert result_of(FlipEvidence(**{"delivered": True, **evidence})) is ending


def test_only_a_check_counts_as_noticed_by_a_check():
    """An error that mentions a checksum does not count as a check,
    since data may contain that word too.
    """
    assert FlipEvidence(delivered=True, check="TLS").by_check
    assert not FlipEvidence(
        delivered=True, wire=("db answered with the error CRC",), failure=WRONG
    ).by_check


def test_damage_that_was_noticed_and_stored_is_not_detected():
    """A report of a check calls both noticed, and result.json tells them apart."""
    outcomes = [
        outcome_of(FlipEvidence(delivered=True, check="TLS", state_differs=one))
        for one in (False, True)
    ]
    assert outcomes == [Outcome.DETECTED, Outcome.NOTICED]
