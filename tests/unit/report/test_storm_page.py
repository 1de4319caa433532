"""The reports and the spool of synthetic storms."""

from types import SimpleNamespace
from unittest.mock import Mock

from straybit.chaos.history.records import TrialHistory
from straybit.journal.head import describe_run
from straybit.journal.records import PytestResult
from straybit.journal.result import exit_code
from straybit.journal.storms import RoundFault, RoundRecovery, RoundVerdict, StormRecord, StormRound
from straybit.pytest_plugin.cluster_logs import ends_of_logs
from straybit.report.storm.spool import StormSpool
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.writer import SuiteJournal
from straybit.report.write import load_result
from straybit.targets.compose.system.host import ComposeHost


def make_round(number):
    """Every tenth has no verdict, and a slow recovery."""
    at_s = 10 * (number - 1)
    is_unproven = number % 10 == 0
    fault = RoundFault(kind="Kill", name="<a>", nodes=("a",), at_s=at_s, took_s=1, has_receipt=True)
    took_s = 8 if is_unproven else 2
    return StormRound(
        number=number,
        plan="<a>",
        kinds=("Kill",),
        verdict=RoundVerdict.UNPROVEN if is_unproven else RoundVerdict.PASSED,
        reason="the machine stalled" if is_unproven else "",
        at_s=at_s,
        took_s=10,
        faults=(fault,) * 3,
        recovery=RoundRecovery(kind="Kill", at_s=at_s + 1, at_least_s=1, at_most_s=took_s),
    )


def make_test(count):
    rounds = [make_round(number) for number in range(1, count + 1)]
    return ReportedTest(test="test_a", storms=(StormRecord(seed=0, budget_s=5, rounds=rounds),))


def write_page(folder, count):
    run = describe_run("pytest", command="pytest", id="1", backend="", seed=0)
    journal = SuiteJournal(folder, run, ["test_a"])
    journal.add_test(make_test(count), [PytestResult(status="passed", when="call")], took_s=1)
    return journal.finish().read_text()


def test_a_few_unproven_rounds_are_a_pass(tmp_path):
    """Their recoveries do not count."""
    page = write_page(tmp_path, 10)
    assert exit_code(load_result(tmp_path).verdict) == 0
    assert 'failures="0" errors="0"' in (tmp_path / "junit.xml").read_text()
    assert "slowest of a storm: Kill in round 1<" in page
    assert "<a>" not in page


def test_a_storm_without_rounds_has_a_page(tmp_path):
    """Ctrl-C can come in the first round."""
    assert "no data was checked" in write_page(tmp_path, 0)


def test_a_long_storm_has_a_linear_page_and_a_short_summary(tmp_path):
    """Every fault is drawn, although a cluster remembers only 1,000."""
    short, long = write_page(tmp_path, 100), write_page(tmp_path, 500)
    assert len(long) < 5 * len(short)
    assert long.count('"bar kind-0"') == 1500
    assert len((tmp_path / "summary.md").read_text().splitlines()) < 40


def test_half_a_line_in_a_spool_is_ignored(tmp_path):
    """A worker can be killed while it writes."""
    spool = StormSpool(tmp_path, run="1", name="a")
    spool.create()
    spool.save_test(make_test(0))
    spool.add_round(make_round(1))
    spool.add_round(make_round(2))
    (path,) = tmp_path.glob("*/a.rounds")
    path.write_bytes(path.read_bytes()[:-9])
    assert spool.read_test() == make_test(1)


def test_a_spool_that_cannot_be_written_does_not_raise(tmp_path):
    """The storm goes on."""
    (tmp_path / "file").touch()
    spool = StormSpool(tmp_path / "file", run="1", name="a")
    spool.create()
    assert not spool.add_history(TrialHistory(budgets={}))
    assert spool.read_test() is None


def test_the_end_of_each_container_log_is_kept():
    """One that cannot be read does not stop the others."""
    logs = {"b": [(0.0, "old"), (1.5, "new")]}
    host = Mock(ComposeHost, services=SimpleNamespace(names=["a", "b"], log=logs.__getitem__))
    files = dict(ends_of_logs(host, None, max_bytes=40))
    assert b"could not read" in files["a.log"]
    assert files["b.log"] == b"1970-01-01T00:00:01.500+00:00 new\n"
