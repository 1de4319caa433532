"""The junit.xml of a command agrees with its exit code."""

from xml.etree import ElementTree

import msgspec
import pytest

from straybit.journal.records import Error, Expectation, SubRun, Trial, TrialKind, Verdict
from straybit.journal.result import exit_code, fold
from straybit.outcome import Outcome
from straybit.report.run_junit import run_junit_xml

MET = Expectation(text="it recovers", met=True)
NOT_MET = Expectation(text="it is detected", met=False)
INVALID = Trial(id="t1", outcome=Outcome.INVALID, why="the flip was not delivered")
CONTROLS = [
    Trial(id="c1", kind=TrialKind.CONTROL, outcome=Outcome.MASKED),
    Trial(id="c2", kind=TrialKind.CONTROL, outcome=Outcome.INVALID),
]


def counts(result):
    """Return the numbers of failures, errors and skipped cases, and compare them with the totals."""
    root = ElementTree.fromstring(run_junit_xml(result))
    failures, errors, skipped = (
        root.findall(f".//{tag}") for tag in ("failure", "error", "skipped")
    )
    assert all(element.get("type") == "no verdict" for element in errors + skipped)
    totals = tuple(int(root.get(name)) for name in ("failures", "errors", "skipped"))
    assert totals == (len(failures), len(errors), len(skipped))
    return totals


@pytest.mark.parametrize(
    ("records", "code", "expected"),
    [
        ([MET], 0, (0, 0, 0)),
        ([MET, *CONTROLS], 0, (0, 0, 1)),
        ([NOT_MET], 1, (1, 0, 0)),
        ([NOT_MET, Error(what="it broke off")], 1, (1, 1, 0)),
        ([NOT_MET, Error(what="the machine stalled", host=True)], 2, (0, 2, 0)),
        ([MET, INVALID], 2, (0, 2, 0)),
        ([], 2, (0, 1, 0)),
    ],
)
def test_no_verdict_is_shown_and_is_no_failure(records, code, expected):
    """Neither a pass nor a failure hides what has no verdict."""
    result = fold(records)
    assert (exit_code(result.verdict), counts(result)) == (code, expected)


def test_a_tolerated_trial_without_a_verdict_is_skipped():
    """A campaign passes with a few of them."""
    result = msgspec.structs.replace(fold([INVALID]), verdict=Verdict.MET, reasons=())
    assert counts(result) == (0, 0, 1)


@pytest.mark.parametrize(("expect", "failures"), [(Verdict.NOT_MET, 0), (Verdict.MET, 2)])
def test_a_run_that_is_meant_to_fail_is_no_failure(expect, failures):
    """The demo passes if the incident happens without defences."""
    inner = (SubRun(folder="inner", expect=expect), fold([NOT_MET]))
    assert counts(fold([], runs=[inner])) == (failures, 0, 0)
