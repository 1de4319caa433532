"""The terminal, the summary, JUnit and the page say the same about what was compared and found."""

import json
import xml.etree.ElementTree as ET

import pytest
from report_samples import started

from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.errors import TrialFailed
from straybit.chaos.history.own_data import DatasetChange, OwnDataCheck, Place
from straybit.chaos.history.survey import Dataset
from straybit.chaos.trial.acceptance import blame_harm, risks_behind
from straybit.chaos.trial.outcome_expectations import check_recovered
from straybit.journal.data_checks import DataCheck
from straybit.journal.records import PytestResult
from straybit.report.console.accounts import account_for_trial
from straybit.report.console.answer import render_answer
from straybit.report.console.failure import describe_finding, explain_error
from straybit.report.facts import OWN_DEFENCES
from straybit.report.markdown import plain
from straybit.report.suite.answer import find_answer
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.writer import SuiteJournal
from straybit.targets.compose.evidence.remedies import explain_history

from ..chaos.histories import outage_history

FILES = ("summary.md", "junit.xml", "report.html")
PASSED = PytestResult(status="passed")


def with_table(name="/data/app.db:notes", **facts):
    """Return an outage after which the three rows of a table of SQLite were compared."""
    change = DatasetChange(dataset=Dataset("table", name), size=3, sampled=3, **facts)
    check = OwnDataCheck(store="app.db", item="row", service="web", changes=(change,))
    return outage_history(own_data=(check,))


def report(folder, *histories, result=PASSED, data=None):
    """Return the files of a run with a test for each history, and the terminal's answer."""
    names = [f"test_chaos.py::test_{number}" for number in range(len(histories))]
    journal = SuiteJournal(folder, started("pytest"), names)
    for name, history in zip(names, histories, strict=True):
        record = judge_history(history)
        test = ReportedTest(
            test=name,
            about={"defended": OWN_DEFENCES, "application": "shop"},
            trials=(record,),
            accounts=(account_for_trial(record, history, None),),
            data=(data or record_data(history, zero=0),),
        )
        journal.add_test(test, [result], took_s=1)
    journal.finish()
    lines = render_answer(find_answer(journal.tests, []), width=None)
    texts = {name: (folder / name).read_text() for name in FILES}
    return {**texts, "terminal": "\n".join(line.text for line in lines)}


def failure_of(history):
    with pytest.raises(TrialFailed) as caught:
        check_recovered(TrialFindings(history), 10.0, system=None)
    failure = blame_harm(caught.value, history)
    failure.add_advice(*explain_history(history, risks_behind(failure), processes={}, groups={}))
    return failure


def test_safe_names_the_amounts_without_a_workload(tmp_path):
    """Only the user's own rows were compared."""
    texts = report(tmp_path, with_table(kept=3))
    assert "Shown to be safe" in texts["terminal"]
    for text in texts.values():
        assert "3 rows of your own" in text
        assert "no data was checked" not in text


def test_a_fault_is_not_safe_beside_a_possible_loss(tmp_path):
    """Another test of the same fault has found nothing."""
    texts = report(tmp_path, with_table(kept=3), with_table(kept=2, rewound_by=1))
    assert "went missing" in texts["summary.md"]
    for text in texts.values():
        assert "possible loss in web" in text
        assert "Shown to be safe" not in text


def test_the_totals_do_not_hide_a_loss_of_own_data(tmp_path):
    """The workload has lost nothing."""
    history = with_table(missing=3, discarded_with=Place.LAYER)
    page = report(tmp_path, history)["report.html"]
    assert "Data:</b> 3 rows of your own compared; some of your own data is lost" in page


def test_a_journal_of_0_10_says_what_was_unreadable(tmp_path):
    """It has that number only in a sentence."""
    check = DataCheck(summary="504 of 504 acknowledged writes are unreadable (invalid page)")
    texts = report(tmp_path, outage_history(), data=check)
    for name in FILES:
        assert "504 of 504 acknowledged writes are unreadable" in texts[name]
        assert "no data was checked" not in texts[name]


def test_the_headings_name_the_application(tmp_path):
    """Most descriptions have the same name."""
    texts = report(tmp_path, with_table(kept=3))
    assert "<h1>shop: " in texts["report.html"]
    assert texts["summary.md"].startswith("### PASSED: 1 passed in shop\n")


def test_the_message_in_junit_has_the_cause(tmp_path):
    """Many CI systems show nothing else of a failure."""
    history = with_table(missing=3, discarded_with=Place.LAYER)
    finding = describe_finding(failure_of(history))
    result = PytestResult(status="failed", message="cut short", finding=finding)
    junit = report(tmp_path, history, result=result)["junit.xml"]
    message = ET.fromstring(junit).find(".//failure").get("message")
    assert message.startswith(finding.sentence)
    assert "has lost the 3 rows it had" in message
    assert "Likely cause: web keeps data in /data, which is in no volume." in message


@pytest.mark.parametrize(("character", "escape"), [("\n", r"\n"), ("\u2028", r"\u2028")])
def test_a_name_stays_on_its_line(character, escape):
    """Both the table and its folder have the line break."""
    history = with_table(f"/a{character}# fine/app.db:notes", missing=3, discarded_with=Place.LAYER)
    failure = failure_of(history)
    finding = describe_finding(failure)
    assert all(f"/a{escape}# fine" in line for line in finding.brief)
    assert f"/a{escape}# fine" in judge_history(history).why
    assert "\n# fine" not in explain_error(failure)


def test_a_line_of_a_list_is_no_heading():
    """A remedy may have a line of comment."""
    assert plain("# all is well") == r"\# all is well"


def test_a_lost_table_is_a_loss_of_own_data(tmp_path):
    """The journal keeps the cause's fields, and the typed remedy."""
    finding = describe_finding(failure_of(with_table(missing=3, discarded_with=Place.LAYER)))
    assert (finding.risks, finding.workload_risks) == (("lost old data",), ())
    report(tmp_path, outage_history(), result=PytestResult(status="failed", finding=finding))
    (test,) = json.loads((tmp_path / "result.json").read_text())["tests"]
    (cause,) = test["results"][0]["finding"]["explanations"]
    assert (cause["kind"], cause["subject"]) == ("data-in-no-volume", "/data")
    assert cause["has_hit_own_data"]
    assert [(one["type"], one["point"]) for one in cause["changes"]] == [("volume", "/data")]
    assert cause["steps"] == [{"type": "carry", "service": "web", "path": "/data"}]
