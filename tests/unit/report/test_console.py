"""The parts of the terminal's output that need no run of pytest."""

import pytest
from suite_samples import sample_test, write_suite

from straybit.chaos.errors import InvalidTrial, Retry
from straybit.journal.data_checks import (
    DataCheck,
    LaneKind,
    PromiseCheck,
    PromiseVerdict,
    WriteLane,
)
from straybit.journal.storms import RoundVerdict, StormRecord, StormRound
from straybit.quoting.complaints import Complaint
from straybit.report.console.accounts import Account
from straybit.report.console.failure import explain_error
from straybit.report.console.harm import join_clauses
from straybit.report.console.status import Status
from straybit.report.console.summary import RunSummary
from straybit.report.console.table import Row, draw_table, row_of
from straybit.report.storm.summary import describe_checks, judge_promises
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.gaps import list_gaps
from straybit.report.suite.story import ReportedTest
from straybit.waiting import Wait, current_wait, waiting_for


def test_the_innermost_wait_is_shown():
    """The outer one returns, even after an error."""
    with waiting_for("outer"):
        with pytest.raises(KeyError, match="inner"), waiting_for("inner"):
            raise KeyError(current_wait().what)
        assert current_wait().what == "outer"


@pytest.mark.parametrize(
    ("limit_s", "time"),
    [
        (None, "7 s so far"),
        (9, "7 s of at most 9 s"),
        (5, "7 s; a busy machine gets more than 5 s"),
    ],
)
def test_a_status_promises_no_limit_that_has_passed(limit_s, time):
    """A busy machine extends many of them."""
    status = Status("kill of db", Wait("a leader", limit_s, 0), waited_s=7)
    assert str(status) == f"waiting for a leader (kill of db): {time}"


@pytest.mark.parametrize("retry", Retry)
def test_only_a_busy_machine_is_a_reason_to_run_again(retry):
    """Another run would end in the same way otherwise."""
    text = explain_error(InvalidTrial("why", retry=retry))
    assert ("Run it again" in text) == (retry is not Retry.NEVER)
    assert "busy" not in text  # only a measurement can say that


@pytest.mark.parametrize(
    ("has_unread_data", "counts", "cell"),
    [(False, [5], "intact"), (True, [5], "some unreadable"), (False, [5, 0], "partly checked")],
)
def test_data_is_intact_only_if_all_of_it_was_read(has_unread_data, counts, cell):
    """The test has passed in each case."""
    accounts = (Account(faults="", has_unread_data=has_unread_data),)
    data = tuple(DataCheck(summary="", intact=count) for count in counts)
    assert row_of(ReportedTest(test="a", accounts=accounts, data=data), "passed").data == cell


def test_a_database_that_could_not_be_read_is_a_gap():
    """The files beside it were compared, and the test has passed."""
    gap = "straybit could not check your database /data/app.db in web (it cannot be copied)"
    facts = {
        "accounts": (Account(faults="a reboot"),),
        "data": (DataCheck(summary="", intact=0, own_compared={"file": 60}, own_unread=(gap,)),),
    }
    assert row_of(ReportedTest(test="a", **facts), "passed").data == "partly checked"
    assert list(list_gaps(ReportedTest(test="a", **facts), [], name="a")) == [f"{gap}."]


def test_the_summary_for_ci_does_not_hide_unreadable_data(tmp_path):
    """The test has passed, as one of bit rot does if the store refuses the damaged value."""
    facts = {
        "accounts": (Account(faults="", has_unread_data=True),),
        "data": (DataCheck(summary="", intact=5),),
    }
    write_suite(tmp_path, [sample_test("test_rot", "passed", **facts)])
    assert "0 lost · some data is unreadable" in (tmp_path / "summary.md").read_text()


def test_a_narrow_table_loses_no_word():
    """Its cells wrap."""
    row = Row("failed", "a power failure loses nothing", "PowerLoss", "9 lost", "not timed", "2 s")
    lines = draw_table([row], width=60)
    assert max(map(len, lines)) <= 60
    assert set(" ".join(row).split()) <= set(" ".join(lines).split())


def test_a_terminal_gets_whole_words():
    """A log gets whole lines."""
    summary = RunSummary(verbosity=0)
    account = Account(faults="the kill of " + "node-1 " * 20, recovered_s=1)
    summary.add(ReportedTest(test="a", accounts=(account,)), "passed")
    assert max(map(len, summary.render(width=70))) <= 70
    assert "\n".join(summary.render(width=70)).count("node-1") == 20
    assert any(account.faults in line for line in summary.render(width=None))


def test_a_broker_has_messages():
    """Its totals do not call them writes."""
    lane = WriteLane(node="a", acknowledged=3, failed=0, lost=0, runs=(), kind=LaneKind.SENDS)
    counts = DataAmounts.of([DataCheck(summary="", intact=3, lanes=(lane,))])
    assert str(counts) == "3 acknowledged messages intact, 0 lost"


def test_a_storm_agrees_with_the_header_on_a_promise():
    """That it held in a round without a fault is not enough for either."""
    held = PromiseCheck(name="order", verdict=PromiseVerdict.HELD, reason="")
    data = DataCheck(summary="", promises=(held,))
    calm = StormRound(number=1, plan="", verdict=RoundVerdict.PASSED, data=data)
    kill = StormRound(number=2, plan="", verdict=RoundVerdict.PASSED, kinds=("Kill",))
    storm = StormRecord(seed=0, budget_s=1, rounds=[calm, kill])
    assert dict(judge_promises(storm)) == {"order": PromiseVerdict.UNCHECKED}
    assert describe_checks(storm)[-1].startswith("order: not checked: ")


def test_a_quoted_line_keeps_whole_words():
    """Dots show where it was cut."""
    brief = Complaint("db", "alphabet " * 30 + "corrupt" + " alphabet" * 30).brief
    assert set(brief.split()) == {"...", "alphabet", "corrupt"}


def test_clauses_with_commas_are_kept_apart():
    """A headline may name three kinds of harm."""
    assert join_clauses(["a was lost", "b crashed"]) == "a was lost and b crashed"
    clauses = ["a was lost", "b had recovered, but c had not"]
    assert join_clauses(clauses) == "a was lost; b had recovered, but c had not"
