"""Judge, store and draw long histories of the workload, and print the time and the memory."""

from __future__ import annotations

import argparse
import resource
import time
from pathlib import Path

from straybit.chaos.checkers.availability import time_to_available
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.operations import (
    List,
    Operation,
    Put,
    Status,
    StoreLayout,
    TrialStage,
    digest_of,
)
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.chaos.workload.values import make_key, value_of
from straybit.journal.head import describe_run
from straybit.journal.records import PytestResult, SpanKind, TimelineSpan
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.writer import SuiteJournal

NODES = ("n1", "n2", "n3", "n4", "n5")
INTERVAL_S = 0.04


def make_history(count: int) -> TrialHistory:
    """Return a trial in which every seventh write fails, and those through one node are lost."""
    log = []
    for number in range(count):
        key = make_key(0, number)
        at = number * INTERVAL_S
        write = Operation(
            node=NODES[number % 5],
            request=Put(key, digest_of(value_of(key))),
            began=at,
            ended=at + 0.01,
            status=Status.OK if number % 7 else Status.UNKNOWN,
            invoked=number + 1,
            completed=number + 1,
        )
        log.append(write)

    end = count * INTERVAL_S
    listed = {
        write.key: None if write.node == "n1" else digest_of(value_of(write.key))
        for write in log
        if write.is_ok
    }
    for event, node in enumerate(NODES, count + 1):
        read = Operation(
            node=node,
            request=List(),
            began=end,
            ended=end,
            listed=listed,
            invoked=event,
            completed=event,
            reading=event,
            stage=TrialStage.RECOVERY,
        )
        log.append(read)
    store = StoreLayout(writers=NODES, readers=NODES, replicas=NODES, last_audit=count + 1)
    fault = FaultPeriod(name="Isolate('n1')", began=0, ended=end, receipts=("dropped",))
    return TrialHistory(
        budgets={"recovered": 5}, faults=[fault], log=log, workloads=[store], ended=end
    )


def measure(count: int, folder: Path) -> None:
    """Print one line."""
    history = make_history(count)
    began = time.process_time()
    record = judge_history(history)
    time_to_available(history, until=count * INTERVAL_S)
    judged = time.process_time()

    span = TimelineSpan(kind=SpanKind.FAULT, what="partition", at_s=0, took_s=history.ended)
    data = (record_data(history, zero=0),)
    test = ReportedTest(
        test="long", trials=(record,), histories=(history,), spans=(span,), data=data
    )
    run = describe_run("pytest", command="pytest", id="ledger", backend="", seed=0)
    journal = SuiteJournal(folder, run, [test.test])
    journal.add_test(test, [PytestResult(status="failed", message=record.why)], took_s=0)
    page = journal.finish()
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(
        f"{count:,} writes: {record.outcome} after {judged - began:.2f} s, "
        f"stored and drawn in {time.process_time() - judged:.2f} s; "
        f"peak {peak_mb:.0f} MB, page {page.stat().st_size / 1000:.0f} kB"
    )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", type=Path, default=Path("straybit-out/ledger"))
    out = parser.parse_args().out
    for size in (25_000, 50_000, 100_000):
        measure(size, out)
