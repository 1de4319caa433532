"""The plan of `straybit disrupt`: each fault on each kind of call, the writes first.

This module does no I/O.
"""

from __future__ import annotations

import operator
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import reduce
from random import Random

from straybit.capture.message_names import is_page_asset
from straybit.disrupt.baseline import UsualOrder
from straybit.disrupt.faults import CallFault, receiver_of, steps_open_to
from straybit.disrupt.model import PlannedFault
from straybit.disrupt.orders import is_login, writes_other_table
from straybit.disrupt.steps import CallKey, OrderStep, steps_with
from straybit.targets.compose.traffic import TEST
from straybit_faults.operation import ServerRole

MAX_NAMED = 5


def plan_faults(
    usual: UsualOrder, state_commands: str, *, has_containers: bool, seed: int = 0
) -> list[PlannedFault]:
    """Return the faults in the order in which they are tried.

    Logins, and writes to a table that `state_commands` do not name, come after the other writes.
    A `seed` other than 0 shuffles the faults within these groups.
    Databases and brokers are not killed: whether they keep their data is another question.
    """
    repeated = _repeated_writes(usual)
    regular = _regular_calls(usual)
    targets = [(key, False) for key in regular]
    targets += [(key, True) for key in regular if key in repeated]
    random = Random(seed)
    ranks = {}
    for key, is_last in targets:
        call = regular[key][0]
        is_aside = is_login(call) or writes_other_table(call, state_commands)
        # Few tests retry, so faults on their own requests find the least.
        group = (not call.is_write, not call.is_likely_write, key.caller == TEST, is_aside)
        aliases = call.aliases.difference(regular)
        for index, fault in enumerate(CallFault):
            if fault is CallFault.KILLED and not (has_containers and _can_die(call)):
                continue
            needed = 2 if is_last else 1
            if len(steps_open_to(fault, regular[key])) < needed:
                continue
            priority = random.random() if seed else index
            planned = PlannedFault(key, fault, is_last, aliases)
            ranks[planned] = (group, priority, not _ends_work(call))
    return sorted(ranks, key=ranks.__getitem__)


def _can_die(call: OrderStep) -> bool:
    """Return whether the receiver of a call is one of the application's own services."""
    is_to_service = call.key.is_delivery or call.requests[0].protocol.role is ServerRole.SERVICE
    return is_to_service and receiver_of(call.key) != TEST


def _repeated_writes(usual: UsualOrder) -> Counter[CallKey]:
    """Count the writes that every run sends more than once."""
    counts = (Counter(call.key for call in calls if call.is_write) for calls in usual.calls)
    common = reduce(operator.and_, counts)
    return Counter({key: count for key, count in common.items() if count > 1})


def _ends_work(call: OrderStep) -> bool:
    return call.key.is_delivery or bool(call.key.after)


def _regular_calls(usual: UsualOrder) -> dict[CallKey, list[OrderStep]]:
    """Return the calls of the last baseline run, by the keys that every run has."""
    common = set.intersection(*({call.key for call in calls} for calls in usual.calls))
    by_key: dict[CallKey, list[OrderStep]] = {}
    for call in usual.calls[-1]:
        if call.key in common and not is_page_asset(call.messages[0]):
            by_key.setdefault(call.key, []).append(call)
    return {key: steps_with(key, calls) for key, calls in by_key.items()}


def describe_gaps(usual: UsualOrder) -> Iterator[str]:
    """Yield a sentence for each sort of call or state that the plan leaves out."""
    regular = _regular_calls(usual)
    calls = [call for run in usual.calls for call in run if not is_page_asset(call.messages[0])]
    if irregular := [call.key for call in calls if call.key not in regular]:
        yield f"Not tried, because not every run sends them: {_list(irregular)}."
    if repeated := [key for key, count in _repeated_writes(usual).items() if count > 2]:
        yield f"Only the first and the last of several were tried: {_list(repeated)}."
    tried = {key._replace(is_delivery=False) for key in regular}
    if background := sorted(usual.background.keys - tried):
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
