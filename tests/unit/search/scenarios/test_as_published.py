"""When an undefended run counts as having failed as published."""

import pytest

from straybit.journal.records import Table, Trial, TrialKind
from straybit.journal.result import RunResult
from straybit.outcome import Outcome
from straybit.report.demo_runs import as_published
from straybit.search.scenarios import COMPARISON

YES = Table(
    name=COMPARISON, columns=("what", "so"), rows=(("it fails", "yes"), ("and stays", "yes"))
)


def test_every_row_has_come_true():
    """The detail counts the steps. Tables other than the comparison are ignored."""
    other = Table(name="clients", columns=("mode", "refused"), rows=(("2008-md5", "7"),))
    story = as_published(RunResult(scenario="july-2008", tables=(other, YES)))
    assert (story.met, story.detail) == (True, "2 of 2 steps match")
    assert story.text == "july-2008 with defences none fails as in 2008"
    story = as_published(RunResult(scenario="july-2008", defences=("gossip-crc", "value-bounds")))
    assert story.text == "july-2008 with defences gossip-crc, value-bounds fails as in 2008"


@pytest.mark.parametrize(
    ("result", "says"),
    [
        (RunResult(), "0 of 0"),
        (
            RunResult(
                tables=(Table(name=COMPARISON, columns=("a", "b"), rows=(("it fails", "no"),)),)
            ),
            "not met: it fails",
        ),
        (RunResult(tables=(YES,), reasons=("a node exited",)), "a node exited"),
        (
            RunResult(tables=(YES,), trials=(Trial(id="t1", outcome=Outcome.INVALID),)),
            "trial t1 has no verdict",
        ),
        (
            RunResult(
                tables=(YES,),
                trials=(Trial(id="c1", kind=TrialKind.CONTROL, outcome=Outcome.INVALID),),
            ),
            "trial c1 has no verdict",
        ),
    ],
    ids=["no story", "a row", "a reason", "an invalid fault", "an invalid control"],
)
def test_it_is_not_as_published(result, says):
    """It fails without a comparison, with a failed row, a reason for no verdict,
    or any INVALID trial.
    """
    story = as_published(result)
    assert not story.met
    assert says in story.detail
