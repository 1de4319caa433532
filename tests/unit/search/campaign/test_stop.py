"""When a campaign stops early, and how it counts its progress."""

from collections import Counter

import pytest

from straybit.outcome import Outcome
from straybit.search.campaign.conduct import Tally
from straybit.search.campaign.stop import Stop, read_stop


def test_the_first_of_a_kind_or_so_many_end_it():
    """`SPREAD` stops at the first such outcome, and `SILENT=3` at the third."""
    assert read_stop(["SPREAD=1"], None) == read_stop(["SPREAD"], None)
    stop = read_stop(["SPREAD", "SILENT=3"], None)
    assert stop.reason(Counter({Outcome.SILENT: 2}), 1e9) == ""
    assert stop.reason(Counter({Outcome.SILENT: 3}), 0) == "3 SILENT (nobody noticed), as asked for"
    assert stop.reason(Counter({Outcome.SPREAD: 1}), 0) == "1 SPREAD, as asked for"


def test_a_time_budget_ends_it():
    """After five minutes, not before."""
    stop = read_stop([], 300.0)
    assert stop.reason(Counter(), 299.9) == ""
    assert stop.reason(Counter(), 300.0) == "the time limit of 300 s was reached"
    assert Stop().reason(Counter({Outcome.SPREAD: 10**6}), 1e9) == ""


@pytest.mark.parametrize("text", ["SPRED", "SPREAD=0", "SPREAD=x", "=3"])
def test_a_stop_that_cannot_be_is_refused(text):
    """An unknown outcome or an invalid number is rejected."""
    with pytest.raises(
        ValueError, match=r"is not an outcome; choose from|is not OUTCOME or OUTCOME=N"
    ):
        read_stop([text], None)


def test_the_count_knows_its_rate_and_what_is_left():
    """The rate is that of this session, ten trials in ten seconds;
    trials of earlier sessions count as done.
    """
    tally = Tally(planned=141, done=21, dangerous=9, played=10, elapsed_s=10.0)
    assert tally.line() == "21 of 141 trials, 1.0/s, 120 s left, 9 dangerous"


def test_before_the_first_trial_there_is_no_rate():
    """There is no rate and no time left, and no division by zero."""
    tally = Tally(planned=141, done=0, dangerous=0, played=0, elapsed_s=0.0)
    assert tally.line() == "0 of 141 trials, 0.0/s, 0 dangerous"
