"""The plan of `straybit disrupt`: each fault on each kind of call, the writes first.

This module does no I/O.
"""

from __future__ import annotations

import operator
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import reduce
from random import Random

from straybit.disrupt.baseline import UsualOrder
from straybit.disrupt.calls import CallKey, CapturedCall
from straybit.disrupt.faults import CallFault, faults_for, receiver_of
from straybit.disrupt.model import PlannedFault
from straybit.disrupt.orders import is_login, writes_other_table
from straybit.targets.compose.conversation import DATABASE_WIRES, is_page_asset
from straybit.targets.compose.traffic import TEST

MAX_NAMED = 5
_STORE_WIRES = (*DATABASE_WIRES, "amqp", "nats")


def plan_faults(
    usual: UsualOrder, state_commands: str, *, has_containers: bool, seed: int = 0
) -> list[PlannedFault]:
    """Return the faults in the order in which they are tried.

    Logins, and writes to a table that `state_commands` do not name, come after the other writes.
    A `seed` other than 0 shuffles the faults within these groups.
    Databases and brokers are not killed: whether they keep their data is another question.
    """
    repeated = _repeated_writes(usual)
    calls = [(call, False) for call in _regular_calls(usual)]
    calls += [(call, True) for call, _ in calls if call.key in repeated]
    random = Random(seed)
    ranks = {}
    for call, is_last in calls:
        is_to_store = bool(call.requests) and call.messages[0].wire in _STORE_WIRES
        can_die = has_containers and not is_to_store and receiver_of(call.key) != TEST
        is_aside = is_login(call) or writes_other_table(call, state_commands)
        for fault in faults_for(call, may_kill=can_die):
            # Few tests retry, so faults on their own requests find the least.
            group = (not call.is_write, call.key.caller == TEST, is_aside)
            priority = random.random() if seed else [*CallFault].index(fault)
            ranks[PlannedFault(call.key, fault, is_last)] = (group, priority, not _ends_work(call))
    return sorted(ranks, key=ranks.__getitem__)


def _repeated_writes(usual: UsualOrder) -> Counter[CallKey]:
    """Count the writes that every run sends more than once."""
    counts = (Counter(call.key for call in calls if call.is_write) for calls in usual.calls)
    common = reduce(operator.and_, counts)
    return Counter({key: count for key, count in common.items() if count > 1})


def _ends_work(call: CapturedCall) -> bool:
    return call.key.is_delivery or bool(call.key.after)


def _regular_calls(usual: UsualOrder) -> list[CapturedCall]:
    """Return the first call of each kind that every baseline run has."""
    common = set.intersection(*({call.key for call in calls} for calls in usual.calls))
    first: dict[CallKey, CapturedCall] = {}
    for call in usual.calls[-1]:
        if call.key in common and not is_page_asset(call.messages[0]):
            first.setdefault(call.key, call)
    return list(first.values())


def describe_gaps(usual: UsualOrder) -> Iterator[str]:
    """Yield a sentence for each sort of call or state that the plan leaves out."""
    regular = [call.key for call in _regular_calls(usual)]
    calls = [call for run in usual.calls for call in run if not is_page_asset(call.messages[0])]
    if irregular := [call.key for call in calls if call.key not in regular]:
        yield f"Not tried, because not every run sends them: {_list(irregular)}."
    if repeated := [key for key, count in _repeated_writes(usual).items() if count > 2]:
        yield f"Only the first and the last of several were tried: {_list(repeated)}."
    deliveries = {key._replace(is_delivery=False) for key in regular if key.is_delivery}
    if background := sorted(usual.background.keys - deliveries):
        yield f"Left out, because they are also sent while no test runs: {_list(background)}."
    if logs := usual.effects.logs:
        yield f"Not compared, because their names suggest a log of attempts: {_join(logs)}."
    if uncompared := usual.effects.uncompared:
        yield f"Not compared, because each run changes them differently: {_join(uncompared)}."


def _list(keys: Sequence[CallKey]) -> str:
    return _join(list(dict.fromkeys(f"{key.name} from {key.caller}" for key in keys)))


def _join(names: Sequence[str]) -> str:
    rest = len(names) - MAX_NAMED
    return "; ".join(names[:MAX_NAMED]) + (f"; and {rest} more" if rest > 0 else "")
