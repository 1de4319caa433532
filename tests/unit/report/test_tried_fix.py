"""The answer says what a tried fix has shown, and never invites one that has done harm."""

import json

import pytest

from straybit.causes.changes import RestartPolicy
from straybit.journal.file import read_journal
from straybit.journal.fixes import Move, MoveResult, RepeatedTest, TriedFix
from straybit.journal.head import describe_run
from straybit.journal.records import Explanation, Finding, FixTried, PytestResult, RunEnded
from straybit.journal.unsaved import UnsavedData, UnsavedPath
from straybit.report.facts import OWN_DEFENCES
from straybit.report.merge.files import merge_runs
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.tried_fix import NOT_TRIED, describe_fix
from straybit.report.suite.writer import SuiteJournal

KEPT = Move(result=MoveResult.KEEPS_DATA, kept={"row": 221, "file": 352})
LOST = Move(result=MoveResult.LOSES_DATA, reason="It lost /data.")
PASSED = RepeatedTest(id="t.py::down", status="passed")
RACE = RepeatedTest(id="t.py::reboot", status="passed", runs=3)
SAME = RepeatedTest(id="t.py::kill", status="failed", reason="It lost.", is_unchanged=True)
OTHER = RepeatedTest(id="t.py::kill", status="failed", reason="It lost.")
UNJUDGED = RepeatedTest(id="t.py::rot", status="error", reason="The machine was busy.")
START = "Tried on a copy: your 221 rows and 352 files are kept, "
REPORTS = ("report.html", "summary.md", "result.json")


@pytest.mark.parametrize(
    ("tests", "lines", "is_offered"),
    [
        ([PASSED, PASSED], ["and both tests pass."], True),
        ([RACE], ["and the test passes in 3 of 3 runs."], True),
        ([PASSED, RACE, PASSED], ["and all 3 tests pass (reboot in 3 of 3 runs)."], True),
        (
            [PASSED, SAME],
            ["but only 1 of 2 tests passes.", "kill still fails, as before: It lost."],
            True,
        ),
        (
            [OTHER],
            ["but no test passes yet.", "kill still fails, for another cause: It lost."],
            True,
        ),
        (
            [UNJUDGED],
            ["but no test passes yet.", "rot has no verdict: The machine was busy."],
            True,
        ),
        (
            [SAME],
            [
                "but it does not help. So there is no patch.",
                "kill still fails, as before: It lost.",
            ],
            False,
        ),
    ],
)
def test_the_sentence_claims_only_what_was_shown(tests, lines, is_offered):
    """Each test that has not passed gets a line of its own."""
    fix = TriedFix(move=KEPT, tests=tuple(tests))
    assert list(describe_fix(fix)) == [START + lines[0], *lines[1:]]
    assert fix.is_offered == is_offered


@pytest.mark.parametrize(
    "result", sorted(set(MoveResult) - {MoveResult.KEEPS_DATA, MoveResult.NO_DATA})
)
def test_passing_tests_alone_do_not_offer_a_fix(result):
    """A copy that has lost its data passes them, too."""
    fix = TriedFix(move=Move(result=result, reason="Why."), tests=(PASSED,))
    assert not fix.is_offered
    assert "pass" not in " ".join(describe_fix(fix))


def test_what_was_not_compared_or_is_emptied_is_named():
    """Without any amounts, nothing is said to be kept."""
    move = Move(result=MoveResult.KEEPS_DATA, emptied_caches=("cache",), uncompared=("proxy",))
    assert list(describe_fix(TriedFix(move=move, tests=(PASSED,)))) == [
        "Tried on a copy: there was no data of yours to compare, and the test passes.",
        "It empties cache, which is a cache.",
        "The steps also move files of proxy, which only `own_data` would compare.",
    ]


def run_with(folder, fix):
    """Write the reports of a red run, and then add a fix."""
    head = describe_run("pytest", command="pytest", id="a", backend="", seed=0)
    journal = SuiteJournal(folder, head, ["t.py::reboot"])
    cause = Explanation(
        key="policy",
        cause="Likely cause: web has no policy.",
        remedy="To prevent it: give it one.",
        changes=(RestartPolicy("web"),),
    )
    unsaved = UnsavedData(paths=(UnsavedPath(service="web", container="web-1", path="/data"),))
    test = ReportedTest(test="t.py::reboot", about={"defended": OWN_DEFENCES}, unsaved=unsaved)
    finding = Finding(sentence="web stayed down.", explanations=(cause,))
    journal.add_test(test, [PytestResult(status="failed", finding=finding)], took_s=1)
    journal.finish()
    assert "docker cp" in (folder / "summary.md").read_text()
    assert NOT_TRIED in (folder / "summary.md").read_text()
    journal.add_fix(fix)


def test_all_reports_get_the_offer_in_place_of_the_steps(tmp_path):
    """The journal stays whole, and the verdict stays."""
    fix = TriedFix(move=KEPT, tests=(PASSED,), instructions=("Run this:", "    sh <it>"))
    run_with(tmp_path, fix)

    assert list(read_journal(tmp_path / "journal.ndjson"))[-2:] == [FixTried(fix=fix), RunEnded()]
    result = json.loads((tmp_path / "result.json").read_text())
    assert (result["counts"], result["incomplete"]) == ({"failed": 1}, "")
    assert result["fix"]["move"]["kept"] == {"row": 221, "file": 352}
    page, summary = ((tmp_path / name).read_text() for name in REPORTS[:2])
    assert "<pre>    sh &lt;it&gt;</pre>" in page
    for text in (page, summary):
        assert "your 221 rows and 352 files are kept" in text
        assert "give it one" in text
        assert "docker cp" not in text


def test_a_harmful_fix_withdraws_its_remedies_and_steps(tmp_path):
    """That also holds in a merged report. The cause stays."""
    run_with(tmp_path / "job", TriedFix(move=LOST))
    merge_runs([tmp_path / "job"], tmp_path / "merged")

    for folder in ("job", "merged"):
        for text in ((tmp_path / folder / name).read_text() for name in REPORTS):
            assert "It lost /data." in text
            assert "web has no policy" in text
            assert "give it one" not in text
            assert "docker cp" not in text


def test_messages_that_were_only_counted_are_data_too():
    """A queue cannot be read without taking them."""
    move = Move(result=MoveResult.KEEPS_DATA, counted={"message": 3})
    assert list(describe_fix(TriedFix(move=move, tests=(PASSED,)))) == [
        "Tried on a copy: your 3 messages (only counted) are kept, and the test passes."
    ]
