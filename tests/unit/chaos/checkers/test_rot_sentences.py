"""The sentence about a trial of bit rot claims no more than its history shows."""

import pytest

from straybit.chaos.checkers.record import judge_history
from straybit.report.console.accounts import account_for_trial

from .test_rot import CASES


@pytest.mark.parametrize(
    ("case", "words"),
    [
        ("unread", "No verdict: "),
        ("read", "no check reported damage"),
        ("logged", "crc detected the damage"),
        ("repaired by a read", "has the right data again"),
        ("exits", "b crashed"),
        ("missing in the end", "did not return what had been stored"),
        ("wrong once", "wrong data was stored or returned."),
        ("copied", "spread to other nodes (straybit saw no node or client report it)"),
    ],
)
def test_each_fate_has_its_own_words(case, words):
    """None of them is the name of the outcome."""
    outcome, history = CASES[case]
    sentence = account_for_trial(judge_history(history), history, None).sentence
    assert words in f"{sentence}."
    assert outcome not in sentence
