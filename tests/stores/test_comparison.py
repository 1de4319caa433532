"""The table of real stores says no more than its reports do."""

import re
import runpy
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace

import pytest

from straybit.journal.data_checks import (
    DataCheck,
    HotKeyCheck,
    IsolationCase,
    IsolationCheck,
    LaneKind,
    PromiseCheck,
    PromiseVerdict,
    WriteLane,
)
from straybit.journal.records import SuiteTest, Trial, TrialPhases
from straybit.outcome import Outcome

ROOT = Path(__file__).parents[2]
comparison = SimpleNamespace(**runpy.run_path(str(ROOT / "benchmarks" / "comparison.py")))
PAGE = comparison.PAGE.read_text()


def measure(status, outcome, *, intact=9, lost=0, recovered_s=1.0, **more):
    lane = WriteLane(node="a", acknowledged=9, failed=0, lost=lost, runs=())
    data = DataCheck(summary="", intact=intact, lanes=(lane,), **more)
    trial = Trial(id="t", outcome=Outcome[outcome], phases=TrialPhases(recovered_s=recovered_s))
    return comparison.Measurement(SuiteTest(id="t", status=status, data=(data,)), trial)


def test_the_page_has_a_row_for_each_store(tmp_path):
    """Its columns, settings and promises are today's; if not, run `make compare-stores`."""
    assert comparison.fill_page(PAGE, [], tmp_path) == PAGE


@pytest.mark.parametrize("store", comparison.STORES)
def test_each_sentence_of_a_promise_links_to_its_source(store):
    """Nothing in that column may come from memory."""
    assert re.fullmatch(r"(\[[^].]+\]\(https://\S+\)\. ?)+", comparison.STORES[store]["promise"])


def test_the_table_calls_no_promise_broken():
    """A store may never have made it. Rows that were not measured again keep their words."""
    assert "broken" not in comparison.TABLE.search(PAGE)[0]


def test_news_of_a_later_version_needs_no_measurement():
    """It replaces the last cell of the row, and no other."""
    etcd = comparison.STORES["etcd"]
    row = comparison.find_row(PAGE, etcd)
    updated = comparison.find_row(PAGE, etcd | {"current": "fixed in 9.0"})
    assert updated == row.replace("| not known |", "| fixed in 9.0 |") != row
    assert row.count(" | ") == len(comparison.COLUMNS) - 1


def test_each_row_names_its_release_of_straybit():
    """Rows are measured one by one, so they differ."""
    column = comparison.COLUMNS.index("straybit")
    for store in comparison.STORES.values():
        cells = comparison.find_row(PAGE, store).split(" | ")
        assert re.fullmatch(r"\d+\.\d+", cells[column])


def test_releases_are_listed_by_their_numbers(monkeypatch):
    """0.10 follows 0.9."""
    reports = [SimpleNamespace(straybit=version) for version in ("0.10.0", "0.9.0", "0.9.1")]
    monkeypatch.setitem(comparison.read_releases.__globals__, "load_result", lambda report: report)
    assert comparison.read_releases(reports) == "0.9 and 0.10"


def test_one_store_rewrites_only_its_row(tmp_path, monkeypatch):
    """The reports of another store may be left from any earlier run."""
    for store in ["etcd", "redis"]:
        path = tmp_path / store / "version.txt"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    monkeypatch.setitem(comparison.fill_page.__globals__, "read_row", lambda *_: ["new"])

    old_row = comparison.find_row(PAGE, comparison.STORES["etcd"])
    assert comparison.fill_page(PAGE, ["etcd"], tmp_path) == PAGE.replace(old_row, "| new |\n")


def test_an_old_row_does_not_replace_a_missing_report(tmp_path):
    """The message names the command that measures that store."""
    with pytest.raises(SystemExit, match="STORE=etcd"):
        comparison.fill_page(PAGE, ["etcd"], tmp_path)


@pytest.mark.parametrize(
    ("measurement", "cell"),
    [
        (measure("passed", "MASKED"), "intact"),
        (measure("passed", "MASKED", intact=0), "no verdict"),
        (measure("error", "MASKED"), "no verdict"),
        (measure("failed", "INVALID", lost=2), "no verdict"),
        (measure("failed", "MASKED"), "**harmless, but the test failed**"),
        (measure("failed", "SILENT", intact=7, lost=2), "**loses 2 of 9 writes**"),
        (measure("failed", "CRASH"), "exits; intact after a restart"),
        (measure("failed", "CRASH", intact=0), "**crashed**"),
        (measure("failed", "CRASH", recovered_s=None), "**does not recover**"),
    ],
)
def test_a_store_is_intact_only_if_its_writes_were_read_back(measurement, cell):
    """A test without a verdict is neither harm nor a success."""
    assert comparison.describe_outage(measurement) == cell


def read_failover_cell(monkeypatch, folder, store, tests):
    """Return the cell of a row whose reports have only these tests."""
    runs = defaultdict(list, {name: [measurement] for name, measurement in tests.items()})
    monkeypatch.setitem(comparison.read_row.__globals__, "read_runs", lambda reports: runs)
    (folder / "version.txt").write_text("1.0")
    cells = comparison.read_row(comparison.STORES[store], folder)
    return cells[comparison.COLUMNS.index("failover")]


@pytest.mark.parametrize(
    ("store", "cut", "cell"),
    [
        ("patroni", comparison.FAILOVER, "intact"),
        (
            "postgres",
            comparison.PARTITION,
            "not tested (nothing promotes the standby); short kill: intact; short partition: intact",
        ),
        # The report decides, even if the store was meant to fail over.
        (
            "patroni",
            comparison.PARTITION,
            "not tested; short kill: intact; short partition: intact",
        ),
    ],
)
def test_a_failover_is_intact_only_if_its_test_ran(monkeypatch, tmp_path, store, cut, cell):
    """The other tests pass although no node takes over."""
    intact = measure("passed", "MASKED")
    tests = {comparison.KILL: intact, cut: intact}
    assert read_failover_cell(monkeypatch, tmp_path, store, tests) == cell


def test_a_loss_shows_without_a_failover(monkeypatch, tmp_path):
    """A single server has no partition either."""
    tests = {comparison.KILL: measure("failed", "SILENT", lost=2)}
    cell = read_failover_cell(monkeypatch, tmp_path, "redis", tests)
    assert cell.endswith("; short kill: **loses 2 of 9 writes**; short partition: not run")


@pytest.mark.parametrize("store", comparison.STORES.values(), ids=list(comparison.STORES))
def test_the_page_says_which_rows_had_no_failover(store):
    """Such a cell has the reason from rows.toml."""
    cell = comparison.find_row(PAGE, store).split(" | ")[comparison.COLUMNS.index("failover")]
    if "no_failover" in store:
        assert cell.startswith(f"not tested ({store['no_failover']}); ")
    else:
        assert "not tested" not in cell


def test_an_unchecked_promise_has_not_held():
    """It is left out of its cell."""
    verdicts = {"a": PromiseVerdict.HELD, "b": PromiseVerdict.UNCHECKED, "c": PromiseVerdict.BROKEN}
    promises = [PromiseCheck(name=name, verdict=verdicts[name], reason="") for name in verdicts]
    measurement = measure("passed", "MASKED", hot_keys=HotKeyCheck(promises=tuple(promises)))
    assert comparison.describe_promises(measurement) == "held: a; did not hold: c"


def test_no_promise_holds_beside_a_loss():
    """The hot keys may all have been on another shard."""
    keys = HotKeyCheck(promises=(PromiseCheck(name="a", verdict=PromiseVerdict.HELD, reason=""),))
    measurement = measure("failed", "SILENT", lost=2, hot_keys=keys)
    assert comparison.describe_promises(measurement) == "**loses 2 of 9 writes**"


def test_a_broker_counts_each_message_once():
    """Its deliveries have a lane, too."""
    lanes = tuple(
        WriteLane(node="a", kind=kind, acknowledged=1200, failed=0, lost=lost, runs=())
        for kind, lost in [(LaneKind.SENDS, 2), (LaneKind.DELIVERIES, 0)]
    )
    order = PromiseCheck(name="order", verdict=PromiseVerdict.HELD, reason="")
    data = DataCheck(summary="", lanes=lanes, promises=(order,))
    test = SuiteTest(id="t", status="failed", data=(data,))
    measurement = comparison.Measurement(test, Trial(id="t", outcome=Outcome.SILENT))
    assert comparison.describe_order(measurement) == "**loses 2 of 1,200 messages**"


def test_a_cell_that_varies_counts_its_runs():
    """A run without a verdict is none of them."""
    intact, void = measure("passed", "MASKED"), measure("error", "INVALID")
    loss = measure("failed", "SILENT", lost=2)

    def cell(*runs):
        return comparison.describe_runs(runs, comparison.describe_outage)

    assert cell() == "not run"
    assert cell(void) == "no verdict"
    assert cell(intact, void, intact) == "intact"
    assert cell(loss, intact, void, intact) == (
        "intact (2 of 3 runs), or **loses 2 of 9 writes** (1 of 3 runs)"
    )


def test_only_a_forbidden_anomaly_is_bold():
    """The level allows the others."""
    blank = {"formal_name": "", "transactions": (), "arrows": (), "conclusion": ""}
    cases = (
        IsolationCase(name="a lost update", **blank),
        IsolationCase(name="write skew", is_allowed=True, **blank),
    )
    check = IsolationCheck(store="db", level="snapshot", commits=9, conflicts=9, cases=cases)
    kill = measure("failed", "SILENT", isolation=(check,))
    assert comparison.describe_isolation(kill) == "snapshot: **a lost update**, write skew"
