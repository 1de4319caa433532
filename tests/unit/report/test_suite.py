"""The colours, sizes and log lines of a pytest run's report, and a disk that fills up."""

import re
import resource
from contextlib import contextmanager

import pytest
from report_samples import started
from suite_samples import RED_SUITE, sample_test, write_suite

from straybit.journal.data_checks import DataCheck
from straybit.journal.records import ServiceLine, SpanKind, TimelineSpan, Verdict
from straybit.report.suite.logs import LogFiles, choose_lines
from straybit.report.suite.view import view_suite
from straybit.report.suite.writer import SuiteJournal
from straybit.report.write import load_result


def test_a_run_that_passed_has_no_red(tmp_path):
    """Neither expected damage is red, nor a late recovery that the test did not assert."""
    tests = [
        sample_test("test_spreads", "passed", defended=False),
        sample_test("test_busy", "passed", took_s=25, asserted=False),
        sample_test("test_known", "xfailed", took_s=None, defended=False),
    ]
    page = write_suite(tmp_path, tests)
    assert not re.search(r'class="[^"]*\b(bad|not-met)\b', page)
    assert "spread, as expected" in page
    assert "not asserted" in page


@pytest.mark.parametrize(
    ("took_s", "asserted", "tone"),
    [(20, True, "good"), (21, True, "bad"), (None, True, "bad"), (21, False, "plain")],
)
def test_only_an_asserted_limit_of_a_failed_test_is_red(tmp_path, took_s, asserted, tone):
    """The test may have failed for another reason."""
    write_suite(tmp_path, [sample_test("test_a", "failed", took_s=took_s, asserted=asserted)])
    (recovery,) = view_suite(load_result(tmp_path)).recoveries
    assert recovery.tone == tone


def test_slow_motion_and_earlier_attempts_are_shown(tmp_path):
    """A reader must not mistake a stretched budget for the test's own."""
    write_suite(tmp_path, RED_SUITE)
    for name in ("report.html", "summary.md", "junit.xml"):
        text = (tmp_path / name).read_text().replace("\xa0", " ")
        assert "20 s = 5 s \N{MULTIPLICATION SIGN} 4" in text
        assert "no verdict: the machine stalled" in text


@pytest.mark.slow
def test_a_thousand_tests_get_a_whole_page_and_a_short_summary(tmp_path):
    """The one failure comes first in both, although it ran last."""
    tests = [sample_test(f"test_{number}", "passed") for number in range(999)]
    page = write_suite(tmp_path, [*tests, sample_test("test_last", "failed")])
    assert re.findall('data-status="(.*?)"', page) == ["failed"] + ["passed"] * 999
    summary = (tmp_path / "summary.md").read_text()
    assert len(summary) < 4_000
    assert summary.index("test_last") < summary.index("test_0") < summary.index("980 more")


def test_the_name_of_a_table_is_text_in_the_summary(tmp_path):
    """A comment on a pull request renders both HTML and Markdown."""
    amount = "in db, the last trial compared 1 row of your table <img src=x> [a](b)"
    check = DataCheck(summary="", own_amounts={"db": amount})
    write_suite(tmp_path, [sample_test("test_it", "passed", data=(check,))])
    assert r"table \<img src=x> \[a](b)." in (tmp_path / "summary.md").read_text()


@contextmanager
def files_up_to(size):
    """Let the kernel cut writes short and then refuse them, as it does on a full disk."""
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)


def test_a_journal_that_lost_a_test_never_becomes_complete(tmp_path):
    """It keeps whole lines only, and there is no report, even if space is freed in time."""
    test, result = sample_test("test_a", "failed")
    journal = SuiteJournal(tmp_path, started("pytest"), [test.test])
    path = tmp_path / "journal.ndjson"
    before = path.read_bytes()
    with files_up_to(len(before) + 10):
        journal.add_test(test, [result], took_s=1)
    with pytest.raises(OSError, match=r"journal\.ndjson"):
        journal.finish()
    assert (list(tmp_path.iterdir()), path.read_bytes()) == ([path], before)
    assert load_result(tmp_path).verdict is Verdict.NO_VERDICT


def test_a_run_does_not_report_the_journal_of_another(tmp_path):
    """The other run may have passed."""
    first = SuiteJournal(tmp_path, started("pytest"), ["test_a"])
    write_suite(tmp_path, [sample_test("test_b", "passed")])
    with pytest.raises(OSError, match="replaced during the run"):
        first.finish()


def test_the_start_of_one_node_does_not_crowd_out_the_others():
    """All its lines differ, and are nearer to the fault."""
    lines = [ServiceLine(at_s=n / 1000, service="a", text="x" * n) for n in range(1, 40)]
    lines.append(ServiceLine(at_s=0.5, service="b", text="the log is cut short"))
    fault = TimelineSpan(kind=SpanKind.FAULT, what="power", at_s=0, took_s=0)
    assert lines[-1] in choose_lines(lines, [fault], involved=(), limit=10)


def test_routine_lines_do_not_crowd_out_a_rare_one():
    """Lines from long after the fault are left out."""
    lines = [ServiceLine(at_s=n / 100, service="db", text=f"request {n}") for n in range(100)]
    lines.append(ServiceLine(at_s=0.5, service="web", text="\x1b[31mbad checksum"))
    lines.append(ServiceLine(at_s=9, service="db", text="shutting down"))
    fault = TimelineSpan(kind=SpanKind.FAULT, what="flip", at_s=0, took_s=1)
    chosen = choose_lines(lines, [fault], involved={"db"}, limit=5)
    assert [line.text for line in chosen] == [
        "request 0",
        "request 1",
        "bad checksum",
        "request 99",
    ]


def test_only_the_whole_lines_of_this_test_are_read(tmp_path):
    """Tests share a cluster, and with it its logs."""
    (tmp_path / "db.err").write_text("earlier\n")
    files = LogFiles(tmp_path)
    (tmp_path / "db.err").write_text("earlier\nnow\nunfini")
    assert list(files.new_lines()) == [ServiceLine(at_s=None, service="db", text="now")]
