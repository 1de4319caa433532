"""The layout of a violation, and the limits of what is said about hot keys."""

from msgspec.structs import replace
from suite_samples import RED_SUITE, sample_test, stale_read, write_suite

from straybit.journal.data_checks import DataCheck, HotKeyCheck, PromiseCheck, PromiseVerdict
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.key_chart import chart_of
from straybit.report.suite.promises import describe_promises, without_repeats
from straybit.report.suite.row import MAX_DRAWN_VIOLATIONS


def test_operations_at_the_same_time_keep_their_order():
    """A virtual clock gives many events the same time."""
    (violation,) = stale_read().hot_keys.violations
    at_once = tuple(replace(operation, began_s=1, ended_s=1) for operation in violation.operations)
    chart = chart_of(replace(violation, operations=at_once))
    unknown, write, read = (bar for _, bar in chart.operations)
    assert unknown.left < write.left < write.right < read.left < read.right
    assert unknown.right is None
    assert [took_s for took_s, _ in chart.gaps] == [0.5, 9]


def test_the_violation_of_a_failure_is_drawn_however_many_precede_it(tmp_path):
    """One that is left out keeps its sentence."""
    data = tuple(stale_read(f"n{number}") for number in range(MAX_DRAWN_VIOLATIONS + 1))
    *_, left_out, failure = (check.hot_keys.promises[0].reason for check in data)
    page = write_suite(tmp_path, [sample_test("test_a", "failed", text=failure, data=data)])
    assert page.count('class="violation ') == MAX_DRAWN_VIOLATIONS
    assert page.count('class="violation bad') == 1
    assert left_out in page


def test_a_reason_without_an_example_is_told_once():
    """A stale read of a key that is written once also breaks two promises."""
    first = PromiseCheck(name="a", verdict=PromiseVerdict.BROKEN, reason="at 1 s")
    hot_keys = HotKeyCheck(promises=(first, replace(first, name="b")))
    checks = [DataCheck(summary="", hot_keys=hot_keys)]
    lines = without_repeats(describe_promises(checks), checks)
    assert list(lines) == ["a: broken at 1 s", "b: broken as above"]


def test_unreadable_hot_keys_are_counted():
    """They are neither intact nor harmed."""
    check = DataCheck(summary="", hot_keys=HotKeyCheck(intact=7, unread=2))
    assert str(DataAmounts.of([check])) == "7 hot keys intact, 2 unreadable"


def test_other_workloads_have_no_promises(tmp_path):
    """Nor do they have hot keys."""
    page = write_suite(tmp_path, RED_SUITE)
    assert "Promises" not in page
    assert "hot keys" not in page
