"""The words in which reports name the result of a flip, and what they mean."""

from __future__ import annotations

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.report.findings import is_finding
from straybit.apps.scan.result import Repetition

RESULT_LEGEND = {
    "no verdict": "no receipt proves that the flip was delivered; never counted",
    "detected by a check": "TLS, a checksum or an exception that you listed told damage from data",
    "hung": "the test took over 10 times as long as usual, and at least 2 s",
    "detected by luck": (
        "there was an error reply, a lost connection, a repeated request or an exception "
        "that did not occur without a flip"
    ),
    "wrong result": "the test failed because it received wrong data, or the command printed it",
    "stored wrong": "the test passed, but left different data behind",
    "wrong but passed": "a wrong value was delivered, and nobody noticed, not even the test",
    "missed": "nothing detected the flip, but there is no proof that it did harm",
}
"""The first line that applies decides."""


def result_words(repetition: Repetition) -> str:
    """Return the line of the legend that applies to a flip."""
    match repetition.ending:
        case FlipResult.INVALID:
            return "no verdict"
        case FlipResult.HUNG:
            return "hung"
        case FlipResult.NOTICED:
            return "detected by a check" if repetition.evidence.by_check else "detected by luck"
        case FlipResult.RETURNED:
            return "wrong result"
        case FlipResult.STORED:
            return "stored wrong"
        case FlipResult.PASSED:
            return "wrong but passed" if is_finding(repetition) else "missed"
