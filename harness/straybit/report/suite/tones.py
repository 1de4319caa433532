"""The colours of a suite's page.

Red is only for what went against expectation. So nothing is red unless its test failed,
and then only a limit that the test asserted, or an outcome that it did not expect.
"""

from __future__ import annotations

from enum import StrEnum

from straybit.journal import suite


class Tone(StrEnum):
    """The colour of a fact, as a class of the style sheet. The most urgent comes first."""

    BAD = "bad"
    DOUBT = "doubt"
    GOOD = "good"
    PLAIN = "plain"


_TONES = {
    suite.FAILED: Tone.BAD,
    suite.ERROR: Tone.DOUBT,
    suite.INTERRUPTED: Tone.DOUBT,
    suite.PASSED: Tone.GOOD,
}


def tone_of(status: str) -> Tone:
    """Return the colour of one of pytest's results."""
    return _TONES.get(status, Tone.PLAIN)
