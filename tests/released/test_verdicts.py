"""Scenarios and stored runs of earlier versions keep their verdict."""

import msgspec
import pytest

from straybit.journal.records import Expectation, RunStarted, Trial, TrialKind, Verdict
from straybit.journal.result import fold
from straybit.outcome import Outcome

HEAD = {
    "straybit": "0.1.0",
    "command": "straybit run damage.py",
    "target": "reference",
    "scenario": "damage",
    "backend": "sim",
    "seed": 0,
    "run_id": "r",
    "date": "2026-11-22T10:00:00+00:00",
    "servers": {"eu": [3, 1]},
}
FIRST = msgspec.convert(HEAD, RunStarted)
"""What 0.1 wrote into the first line of a journal."""
SECOND = msgspec.convert(
    {**HEAD, "defended": "no defences", "services": [["gossip-1"]]}, RunStarted
)
"""The same of 0.2."""

SPREAD = Trial(id="version", outcome=Outcome.SPREAD, why="gossip-3 holds it")
MUTE = Trial(id="mute", outcome=Outcome.INVALID)
YES = Expectation(text="it is everywhere", met=True)
NO = Expectation(text="requests succeed", met=False)
LOST_CONTROL = Trial(id="control", outcome=Outcome.INVALID, kind=TrialKind.CONTROL)


@pytest.mark.parametrize(
    ("records", "first", "second"),
    [
        ([SPREAD, YES], Verdict.MET, Verdict.NOT_MET),
        ([SPREAD], Verdict.MET, Verdict.NOT_MET),
        ([SPREAD, NO], Verdict.NOT_MET, Verdict.NOT_MET),
        ([MUTE, YES], Verdict.NO_VERDICT, Verdict.NO_VERDICT),
        ([MUTE, NO], Verdict.NOT_MET, Verdict.NO_VERDICT),
        ([LOST_CONTROL, YES], Verdict.MET, Verdict.NO_VERDICT),
    ],
)
def test_a_stored_run_is_judged_by_the_rules_of_its_version(records, first, second):
    """A stored run is judged by the rules of the version that wrote it."""
    result = fold([FIRST, *records])
    assert result.verdict is first
    assert (first is Verdict.MET) == (
        all(one.met for one in result.expectations) and not result.reasons
    )
    assert fold([SECOND, *records]).verdict is second


def test_a_damaged_journal_has_no_verdict_in_any_version():
    """A damaged journal has no verdict, because its missing part is unknown."""
    assert fold([FIRST, YES], damage="line 3 is cut short").verdict is Verdict.NO_VERDICT


SCENARIO = """
from straybit import BitFlip, Run, scenario

@scenario("damage")
def damage(run: Run) -> None:
    assert run.pace == 1
    trial = run.trial("version", BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62), drive=True)
    with trial:
        trial.wait_delivered(5)
    run.record(trial.record)
    run.expect(TEXT)
"""


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("'without defences it spreads', trial.record.outcome == 'SPREAD'", 0),
        ("'it is everywhere', trial.record.blast_radius > 0, trial.record.why", 0),
        ("'clients feel nothing', True, 'no request failed'", 1),
    ],
)
def test_a_scenario_can_expect_damage_in_its_own_words(text, code, tmp_path, straybit):
    """An expectation about something else does not make a dangerous outcome green."""
    (tmp_path / "damage.py").write_text(SCENARIO.replace("TEXT", text))
    small = ("--servers", "3", "3", "--balancers", "1", "1", "--budget=recovered=1s")
    result = straybit("run", "damage.py", "--backend=sim", "--defences=none", *small, "--out=r")
    assert result.ret == code
    assert straybit("report", "r").ret == code
