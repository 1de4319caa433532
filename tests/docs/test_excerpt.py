"""The README's excerpt of a run has the words that straybit prints today."""

from pages import ROOT
from snippets import compare, sections

from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.checkers.risks import find_risks
from straybit.chaos.history.operations import List, Operation, Put, StoreLayout, TrialStage
from straybit.chaos.history.records import (
    FaultPeriod,
    ProbeResult,
    ProbeRound,
    RecoveryStart,
    TrialHistory,
)
from straybit.chaos.history.survey import NodeSurvey, StoreSurvey
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.workload.values import make_key
from straybit.report.console.accounts import account_for_trial
from straybit.report.console.table import draw_table, row_of
from straybit.report.suite.story import ReportedTest
from straybit.targets.compose.evidence.remedies import explain_history

NODES = ("redis-1", "redis-2", "redis-3")
TEST = "test_a_power_failure_loses_nothing"


def history_of_a_power_failure():
    """Three nodes lose their power, and with it the last two of three writes."""
    keys = [make_key(0, number) for number in range(3)]
    puts = [
        Operation(
            node=NODES[0], request=Put(key, "v"), began=at, ended=at, invoked=at, completed=at
        )
        for at, key in enumerate(keys, 1)
    ]
    shown = dict.fromkeys(keys) | {keys[0]: "v"}
    times = {"began": 9, "ended": 9, "invoked": 9, "completed": 9, "stage": TrialStage.RECOVERY}
    reads = [
        Operation(node=node, request=List(), listed=shown, reading=1, **times) for node in NODES
    ]
    faults = [
        FaultPeriod(
            name=node, kind="PowerLoss", services=(node,), began=4, ended=5, receipts=("cut",)
        )
        for node in NODES
    ]
    store = StoreLayout(writers=NODES, readers=NODES, replicas=NODES, last_audit=8)
    return TrialHistory(
        budgets=budgets_with({}),
        faults=faults,
        workloads=[store],
        log=puts + reads,
        reverted=5,
        recovery=RecoveryStart(began=5, ended=5),
        probes=[ProbeRound(TrialStage.RECOVERY, (ProbeResult("healthy", 6, 6),))],
        ended=9,
    )


def test_the_failure_and_its_row_are_worded_as_in_the_readme():
    """If not, run the drafted suite on Sentinel again, and paste from its output."""
    history = history_of_a_power_failure()
    node = NodeSurvey(settings={"appendonly": "yes", "appendfsync": "everysec"})
    history.surveys = (StoreSurvey(name="redis", nodes=dict.fromkeys(NODES, node)),)
    record = judge_history(history)
    account = account_for_trial(record, history, None)
    advice = explain_history(
        history,
        find_risks(TrialFindings(history)),
        processes={node: ["redis-server *:6379"] for node in NODES},
        groups={},
    )
    data = record_data(history, zero=0)
    row = row_of(ReportedTest(test=TEST, accounts=(account,), data=(data,)), "failed")
    table = draw_table([row._replace(longest_outage="1.5 s")], width=160)
    output = "\n".join([f"{account.sentence}.", record.why, *advice, *table])

    _, excerpt = sections(ROOT / "README.md")["Your own cluster"]
    lines = [line for line in excerpt.code.splitlines() if line != "..."]
    own = [line for line in lines if row.test in line or not line.startswith(("passed", "failed"))]
    assert len(own) == 6
    compare("\n".join(own), output)
