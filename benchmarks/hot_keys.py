"""Judge long histories of the mixed workload, and print the time and the memory."""

from __future__ import annotations

import argparse
import random
import resource
import time

import msgspec

from straybit.chaos.checkers.keys.promises import check_promises
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.operations import (
    DataModel,
    Delete,
    Get,
    Operation,
    Origin,
    Put,
    PutIf,
    Request,
    Status,
    StoreLayout,
    TrialStage,
)
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.values import make_hot_key

NODES = ("n1", "n2", "n3")
OPERATIONS_PER_KEY = 40
AUDIT_READS = 9
OVERLAP = 4
"""How many operations of a key run at once."""
UNKNOWN_SHARE = 0.05


def operations_of(key: str, first: int, dice: random.Random) -> list[Operation]:
    """Return a legal history of one key. Its last reads are those of the audit."""
    value = None
    log = []
    for number in range(OPERATIONS_PER_KEY):
        is_audit = number >= OPERATIONS_PER_KEY - AUDIT_READS
        requests: list[Request] = [Get(key)] * 4
        if not is_audit:
            expected = dice.choice([value, None])
            requests += [Put(key, f"v{number}"), PutIf(key, f"v{number}", expected), Delete(key)]
        request = dice.choice(requests)
        is_unmet = isinstance(request, PutIf) and request.expected != value
        if not is_unmet and not isinstance(request, Get):
            value = getattr(request, "value", None)
        moment = first + number
        operation = Operation(
            node=NODES[number % len(NODES)],
            request=request,
            began=moment / 100,
            ended=(moment + OVERLAP) / 100,
            invoked=2 * moment + 2,
            completed=2 * (moment + OVERLAP) + 1,
            status=Status.UNMET if is_unmet else Status.OK,
            result=value if isinstance(request, Get) else None,
            origin=Origin.MIXED,
            stage=TrialStage.RECOVERY if is_audit else TrialStage.FAULT,
        )
        if not is_audit and dice.random() < UNKNOWN_SHARE:
            operation = msgspec.structs.replace(operation, status=Status.UNKNOWN, result=None)
        log.append(operation)
    return log


def measure(count: int) -> None:
    """Print one line."""
    dice = random.Random(0)
    log = []
    for first in range(0, count, OPERATIONS_PER_KEY):
        log += operations_of(make_hot_key(0, first), first, dice)
    layout = StoreLayout(model=DataModel.MIXED, writers=NODES, readers=NODES, last_audit=0)
    history = TrialHistory(budgets={"recovered": 5}, log=log, workloads=[layout], ended=count / 100)

    began = time.process_time()
    judge_history(history)
    linearizability = check_promises(history)[-1]
    took_s = time.process_time() - began
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"{count:,} operations: {took_s:.1f} s, peak {peak_mb:.0f} MB; {linearizability}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("counts", type=int, nargs="*", default=[100_000, 1_000_000])
    for size in parser.parse_args().counts:
        measure(size)
