"""The whole plan of `straybit disrupt`: each fault on each kind of call, the writes first.

This module does no I/O.
"""

from __future__ import annotations

import operator
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import reduce
from random import Random

from straybit.disrupt.faults import CallFault, sites_open_to
from straybit.disrupt.model import PlannedFault
from straybit.disrupt.sites import BackgroundTraffic, CallKey, CallSite, sites_with
from straybit.targets.compose.traffic import TEST

MAX_NAMED = 5

Runs = Sequence[Sequence[CallSite]]
"""The calls of each baseline run."""


def plan_faults(runs: Runs, *, has_containers: bool, seed: int = 0) -> dict[PlannedFault, CallSite]:
    """Return the faults in the order in which they are tried, each with its call in the last run.

    A `seed` other than 0 shuffles the faults on writes, and those on reads.
    """
    repeated = _repeated_writes(runs)
    regular = _regular_calls(runs)
    targets = [(key, False) for key in regular]
    targets += [(key, True) for key in regular if key in repeated]
    random = Random(seed)
    ranks, sites = {}, {}
    for key, is_last in targets:
        call = regular[key][0]
        # Few tests retry, so faults on their own requests find the least.
        group = (not call.is_write, not call.is_likely_write, key.caller == TEST)
        aliases = call.aliases.difference(regular)
        for index, fault in enumerate(CallFault):
            if fault.spec.is_on_link:
                continue
            if fault is CallFault.KILLED and not (has_containers and call.victim):
                continue
            possible = sites_open_to(fault, regular[key])
            if len(possible) < (2 if is_last else 1):
                continue
            priority = random.random() if seed else index
            planned = PlannedFault(key, fault, is_last, aliases)
            ranks[planned] = (not fault.is_in_0_4, group, priority, not _ends_work(call))
            sites[planned] = possible[-1 if is_last else 0]
    return {planned: sites[planned] for planned in sorted(ranks, key=ranks.__getitem__)}


def _repeated_writes(runs: Runs) -> Counter[CallKey]:
    """Count the writes that every run sends more than once."""
    counts = (Counter(call.key for call in calls if call.is_write) for calls in runs)
    common = reduce(operator.and_, counts)
    return Counter({key: count for key, count in common.items() if count > 1})


def _ends_work(call: CallSite) -> bool:
    return call.key.is_delivery or bool(call.key.after)


def _regular_calls(runs: Runs) -> dict[CallKey, list[CallSite]]:
    """Return the calls of the last baseline run, by the keys that every run has."""
    common = set.intersection(*({call.key for call in calls} for calls in runs))
    by_key: dict[CallKey, list[CallSite]] = {}
    for call in runs[-1]:
        if call.key in common:
            by_key.setdefault(call.key, []).append(call)
    return {key: sites_with(key, calls) for key, calls in by_key.items()}


def describe_gaps(runs: Runs, background: BackgroundTraffic) -> Iterator[str]:
    """Yield a sentence for each sort of call that the plan leaves out."""
    regular = _regular_calls(runs)
    if irregular := [call.key for calls in runs for call in calls if call.key not in regular]:
        yield f"Not tried, because not every run sends them: {_list(irregular)}."
    if repeated := [key for key, count in _repeated_writes(runs).items() if count > 2]:
        yield f"Only the first and the last of several were tried: {_list(repeated)}."
    tried = {key._replace(is_delivery=False) for key in regular}
    if idle := sorted(background.keys - tried):
        yield f"Left out, because they are also sent while no test runs: {_list(idle)}."


def _list(keys: Sequence[CallKey]) -> str:
    return join_names(list(dict.fromkeys(f"{key.name} from {key.caller}" for key in keys)))


def join_names(names: Sequence[str]) -> str:
    """Return the first few names, and the number of the others."""
    rest = len(names) - MAX_NAMED
    return "; ".join(names[:MAX_NAMED]) + (f"; and {rest} more" if rest > 0 else "")
