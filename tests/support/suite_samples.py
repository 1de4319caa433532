"""Reports of pytest runs, written without running pytest."""

from report_samples import july_trial, started

from straybit.journal.data_checks import (
    DataCheck,
    HotKeyCheck,
    KeyFault,
    KeyOperation,
    KeyViolation,
    PromiseCheck,
    PromiseVerdict,
    WriteFate,
    WriteLane,
    WriteRun,
)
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


def stale_read(node="n1"):
    """Two writes a millisecond apart, of which the first has no result, and a read 30 s later."""
    steps = [
        ("PUT of v1", "had an unknown result", 1.0, 3.0, 1, None),
        ("PUT of v2", "succeeded", 1.001, 1.002, 2, 3),
        ("GET", "found nothing", 31.0, 31.0, 5, 6),
    ]
    operations = tuple(
        KeyOperation(
            node=node,
            request=request,
            result=result,
            when=f"at {ended_s:.1f} s",
            is_write=request != "GET",
            began_s=began_s,
            ended_s=ended_s,
            invoked=invoked,
            completed=completed,
        )
        for request, result, began_s, ended_s, invoked, completed in steps
    )
    violation = KeyViolation(
        key="sbhot0123abcd000001",
        sentence=f"GET through {node} at 31.0 s found nothing",
        promises=("fresh reads",),
        operations=operations,
        faults=(KeyFault(what=f"pause of {node}", began_s=0.5, ended_s=10),),
    )
    reason = f"for 1 of 9 keys: {violation.sentence} (key {violation.key})"
    promise = PromiseCheck(name="fresh reads", verdict=PromiseVerdict.BROKEN, reason=reason)
    hot_keys = HotKeyCheck(at_s=-0.5, intact=9, promises=(promise,), violations=(violation,))
    return DataCheck(summary="9 hot keys are intact", hot_keys=hot_keys)


def write_suite(folder, tests):
    """Write the journal and the reports of these tests, and return the page."""
    journal = SuiteJournal(folder, started("pytest"), [test.test for test, _ in tests])
    for test, result in tests:
        journal.add_test(test, [result], took_s=1.5)
    return journal.finish().read_text()
