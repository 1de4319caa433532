"""Who noticed a flip, as far as the end of a command shows."""

from __future__ import annotations

import random

import msgspec
import pytest
from check_samples import repetition

from straybit.apps.scan.judge import FlipEvidence, FlipResult, result_of
from straybit.apps.scan.refusals import is_ciphertext
from straybit.apps.scan.report.findings import remedies, worst
from straybit.apps.scan.tracing.explain import explain_from_outside
from straybit.apps.scan.values import is_settled, judge_values
from straybit.engine.experiment.command_output import BaselineOutput, Output, compare
from straybit.engine.experiment.runner import Failure
from straybit.report.values import ChangedValue

WRONG = ChangedValue(about="GET /backup", before="19.99", after="39.99")
ERROR_PAGE = ("127.0.0.1:80 answered with the error 501",)


def ending(*, is_test=False, **evidence):
    """How a command ended."""
    return result_of(
        explain_from_outside(
            FlipEvidence(delivered=True, **evidence), WRONG, is_impartial=not is_test
        )
    )


@pytest.mark.parametrize(
    ("evidence", "expected"),
    [
        (
            {"wire": ERROR_PAGE, "state_differs": True},
            FlipResult.STORED,
        ),  # curl without --fail saves the error page
        (
            {
                "wire": ERROR_PAGE,
                "failure": Failure(what="printed 'Error' instead of '1'", silent=True),
            },
            FlipResult.RETURNED,
        ),
        ({"wire": ERROR_PAGE}, FlipResult.NOTICED),  # it asked again, and has the right result
        (
            {"wire": ERROR_PAGE, "failure": Failure(what="ended with exit code 22", notices=True)},
            FlipResult.NOTICED,
        ),
        (
            {
                "failure": Failure(what="ended with exit code 1", notices=True),
                "state_differs": True,
            },
            FlipResult.NOTICED,
        ),
    ],
)
def test_a_command_that_reports_success_has_not_noticed_a_wrong_result(evidence, expected):
    """A command that reports success with a wrong result has not noticed it,
    whatever the server replied.
    """
    assert ending(**evidence) is expected


@pytest.mark.parametrize(
    ("failure", "expected"),
    [
        (
            Failure(what="TestPrice failed: price is 39.99, not 19.99", notices=True),
            FlipResult.RETURNED,
        ),
        (Failure(what="TestPrice failed: assertion failed"), FlipResult.RETURNED),
        (Failure(what="TestPrice failed: invalid reply: 39.99", notices=True), FlipResult.NOTICED),
    ],
)
def test_a_test_that_knows_the_right_value_notices_nothing_for_the_product(failure, expected):
    """A test's failed comparison does not count as noticed, but a driver's error does."""
    assert ending(is_test=True, failure=failure) is expected


def test_a_flip_that_changes_no_result_of_a_command_lets_nothing_through():
    """A flip without effect is harmless only if a command's whole result is compared;
    tests compare only a part.
    """

    def found(**known):
        evidence = explain_from_outside(FlipEvidence(delivered=True), WRONG, **known)
        one = msgspec.structs.replace(repetition(), evidence=evidence)
        assert is_settled([one])  # other values are worth more flips
        return bool(worst([one])), len(judge_values([one]))

    assert found(is_impartial=True, is_compared=True) == (False, 0)
    assert found(is_impartial=True, is_compared=False) == (True, 1)
    assert found(is_impartial=False, is_compared=True) == (True, 1)


@pytest.mark.parametrize(
    ("printed", "evidence", "is_compared", "by_check"),
    [
        ("39.99", {}, True, False),
        ("19.99", {"state_differs": True}, True, False),
        ("19.99", {}, False, False),
        ("19.99", {}, True, True),
        ("19.99", {"wire": ("the client sent GET /backup again",)}, False, True),
    ],
)
def test_a_check_that_only_warns_counts_if_the_damage_was_repaired(
    printed, evidence, is_compared, by_check
):
    """A command that logs a mismatch and succeeds may have used the wrong value."""
    baseline = BaselineOutput.of([Output(0, "19.99")])
    failure = compare(baseline, Output(0, printed, ("warning: checksum mismatch",)))
    observed = FlipEvidence(delivered=True, failure=failure, **evidence)
    explained = explain_from_outside(observed, WRONG, is_impartial=True, is_compared=is_compared)
    assert explained.by_check is by_check


def test_a_harmless_flip_does_not_settle_a_value_that_matters():
    """Once a flip was harmful, the verdict needs five harmful ones."""
    harmless = repetition(is_harmless=True)
    noticed = repetition(FlipResult.NOTICED, check="a checksum")
    assert not is_settled([*[noticed] * 4, harmless])
    assert is_settled([*[noticed] * 4, harmless, noticed])


def test_binary_data_with_a_random_id_is_no_ciphertext():
    """Nearly all bytes of an encrypted message differ between runs."""
    random_bytes = random.Random(0).randbytes
    assert is_ciphertext(random_bytes(40), random_bytes(40))
    assert not is_ciphertext(random_bytes(16) + bytes(24), random_bytes(16) + bytes(24))
    assert not is_ciphertext(random_bytes(8), random_bytes(8))


def test_a_value_that_has_a_checksum_is_not_advised_to_get_one():
    """It was stored incorrectly, but nothing read it, so nothing could verify it."""
    finding = repetition(FlipResult.STORED, state_differs=True, is_unread=True)

    assert remedies([finding]) == (
        "read the value back in a test, so that its checksum is verified",
    )
