"""Reduce a key's history that is not linearizable to the few operations that prove this.

Without a write, right reads would look wrong. So a write is never dropped, but loses its answer and
its condition, which only allows more orders. What cannot be weakened in this way is the proof.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from operator import attrgetter

import msgspec

from straybit.chaos.checkers.keys.linearizability import SearchLimitError, find_impasse
from straybit.chaos.checkers.keys.logs import KeyLog
from straybit.chaos.checkers.keys.violations import Violation, explain_in_order
from straybit.chaos.checkers.register import may_have_effect, value_written
from straybit.chaos.history.operations import Get, Operation, Put, PutIf, Status


def explain_impasse(log: KeyLog, impasse: Operation) -> Violation:
    """Return the few operations that prove that a key's history is not linearizable.

    `impasse` is the first operation that no order explains.
    """
    operations = [one for one in (*log.writes, *log.gets) if one.invoked < impasse.completed]
    proof = _shrink(sorted(operations, key=attrgetter("invoked")))
    return explain_in_order(log, "no order explains that ", _with_sources(log, proof))


def _shrink(operations: list[Operation]) -> list[Operation]:
    proof = []
    for index, operation in enumerate(operations):
        operations[index] = _weakened(operation)
        if operations[index] != operation and not _is_illegal(operations):
            operations[index] = operation
            proof.append(operation)
    return proof


def _weakened(operation: Operation) -> Operation:
    request = operation.request
    if isinstance(request, PutIf):
        request = Put(request.key, request.value)
    status = Status.UNKNOWN if may_have_effect(operation) else Status.REFUSED
    return msgspec.structs.replace(operation, request=request, status=status, result=None)


def _is_illegal(operations: Sequence[Operation]) -> bool:
    with suppress(SearchLimitError):
        return find_impasse(operations) is not None
    return False


def _with_sources(log: KeyLog, proof: Sequence[Operation]) -> list[Operation]:
    """Return the operations that disprove linearizability, plus the writes of the values read.

    Other writes that were already overwritten before the first of those reads are left out.
    """
    observers = [one for one in proof if isinstance(one.request, Get | PutIf)]
    found = {one.result for one in observers} - {None}
    since = min(one.invoked for one in observers)
    before = [one for one in proof if one.is_ok and one.completed < since]
    replaced_before = max((write.invoked for write in before), default=0)
    shown = [one for one in proof if not one.is_ok or one.completed > replaced_before]
    return shown + [one for one in log.writes if value_written(one) in found and one not in shown]
