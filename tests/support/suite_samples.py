"""Reports of pytest runs, written without running pytest."""

from report_samples import july_trial, started

from straybit.journal.data_checks import DataCheck, WriteFate, WriteLane, WriteRun
from straybit.journal.records import PytestResult, ServiceLine, SourceExcerpt, TimelineSpan
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.writer import SuiteJournal


def sample_test(name, status, *, text="too late", took_s=1.0, asserted=True, defended=True, **more):
    """A test with a flip, and a recovery whose budget is 20 s; and its result."""
    source = SourceExcerpt(path="test_a.py", line=2, first_line=1, code=("def test():", text))
    recovery = {"took_s": took_s, "budget_s": 20, "asserted": asserted}
    test = ReportedTest(
        test=f"test_a.py::{name}",
        source=source,
        repeat=f"pytest test_a.py::{name}",
        trials=(july_trial(0, defended=defended),),
        spans=(
            TimelineSpan(kind="fault", what=text, at_s=0, took_s=1, trial=0),
            TimelineSpan(kind="recovery", what=text, at_s=1, trial=0, **recovery),
        ),
        log=(ServiceLine(at_s=0.1, service="gossip-2", text=text),),
        **more,
    )
    message = "" if status == "passed" else text
    return test, PytestResult(status=status, message=message, source=source)


RUNS = tuple(WriteRun(fate=fate, at_s=at_s, took_s=1) for at_s, fate in enumerate(WriteFate, -1))
LOSS = DataCheck(
    summary="5 of 10 acknowledged writes are missing",
    intact=5,
    lanes=(WriteLane(node="n1", acknowledged=10, failed=4, lost=5, runs=RUNS),),
)
RED_SUITE = [
    sample_test("test_quick", "passed", pace=4, earlier_attempts=("the machine stalled",)),
    sample_test("test_late", "failed", took_s=25, defended=False, data=(LOSS,)),
    sample_test("test_unsure", "error"),
    sample_test("test_other", "skipped"),
]


def write_suite(folder, tests):
    """Write the journal and the reports of these tests, and return the page."""
    journal = SuiteJournal(folder, started("pytest"), [test.test for test, _ in tests])
    for test, result in tests:
        journal.add_test(test, [result], took_s=1.5)
    return journal.finish().read_text()
