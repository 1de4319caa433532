"""The whole plan of `straybit disrupt`: each fault on each kind of call, the writes first.

This module does no I/O.
"""

from __future__ import annotations

import operator
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import reduce
from random import Random

from straybit.apps.disrupt.claims import find_claims, writes_after
from straybit.apps.disrupt.faults import CallFault, sites_open_to
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.places import CallPlace, RunCauses, find_places
from straybit.apps.disrupt.sites import BackgroundTraffic, CallKey, CallSite, sites_with
from straybit.targets.compose.network.traffic import TEST

MAX_NAMED = 5

Runs = Sequence[Sequence[CallSite]]
"""The calls of each baseline run."""


def plan_faults(
    runs: Runs, *, has_containers: bool, seed: int = 0, writing_reads: Collection[str] = ()
) -> dict[PlannedFault, CallSite]:
    """Return the faults in the order in which they are tried, each with its call in the last run.

    A `seed` other than 0 shuffles the faults on writes, and those on reads.
    For `writing_reads`, see `StepLayout`.
    """
    regular = _regular_calls(runs)
    job_writes = _job_writes(runs[-1])
    random = Random(seed)
    ranks, sites = {}, {}
    for key, place in _places_in(runs, writing_reads):
        call = regular[key][0]
        # Few tests retry, so faults on their own requests find the least.
        group = (not call.is_write, not call.is_likely_write, key.caller == TEST)
        for fault, site in _faults_at(place, regular[key], job_writes):
            if fault is CallFault.KILLED and not (has_containers and site.victim):
                continue
            planned = PlannedFault(
                key,
                fault,
                is_last=place.is_last,
                aliases=call.aliases.difference(regular),
                place=place.name,
                position=place.position,
                kills_caller=site.kills_caller,
                statement=site.statement,
            )
            priority = random.random() if seed else [*CallFault].index(fault)
            stage = (not fault.is_quick, not fault.is_in_0_4)
            ranks[planned] = (stage, group, priority, not _ends_work(call))
            sites[planned] = site
    return {planned: sites[planned] for planned in sorted(ranks, key=ranks.__getitem__)}


def _places_in(runs: Runs, writing_reads: Collection[str]) -> Iterator[tuple[CallKey, CallPlace]]:
    regular = _regular_calls(runs)
    counts = _repeated_writes(runs)
    repeated = [key for key in regular if key in counts]
    yield from ((key, CallPlace("", is_last=False, position=0)) for key in regular)
    yield from ((key, CallPlace("", is_last=True, position=-1)) for key in repeated)
    with_causes = [(calls, RunCauses(calls, writing_reads)) for calls in runs]
    for key in repeated:
        groups = [causes.group(sites_with(key, calls)) for calls, causes in with_causes]
        yield from ((key, place) for place in find_places(groups))


def _faults_at(
    place: CallPlace, equal: Sequence[CallSite], job_writes: Collection[int]
) -> Iterator[tuple[CallFault, CallSite]]:
    for fault in CallFault:
        site = None if fault.spec.is_on_link else site_at(place, fault, equal)
        if site is None:
            continue
        yield fault, site
        if fault is CallFault.KILLED and id(site) in job_writes:
            yield fault, replace(site, kills_caller=True)


def site_at(place: CallPlace, fault: CallFault, equal: Sequence[CallSite]) -> CallSite | None:
    """Return the one of a run's equal calls that is at a place, if the fault can happen to it."""
    if place.name:
        possible = sites_open_to(fault, equal[place.position : place.position + 1])
    elif place.is_last:
        possible = sites_open_to(fault, equal)[1:][-1:]
    else:
        possible = sites_open_to(fault, equal)
    return next(iter(possible), None)


def _job_writes(calls: Sequence[CallSite]) -> set[int]:
    """Return the `id` of each write before which a worker is killed.

    A kill at the delivery comes too early, because it rolls back a claim in a transaction.
    """
    writes = (write for claim in find_claims(calls) for write in writes_after(claim, calls))
    # A commit stands for its transaction, unless it looks like that of a timer and is left out.
    requests = {id(request) for call in calls for request in call.requests}
    return {id(write) for write in writes if id(write.commit) not in requests}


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


def describe_gaps(
    runs: Runs, background: BackgroundTraffic, writing_reads: Collection[str] = ()
) -> Iterator[str]:
    """Yield a sentence for each sort of call that the plan leaves out."""
    regular = _regular_calls(runs)
    if irregular := [call.key for calls in runs for call in calls if call.key not in regular]:
        yield f"Not tried, because not every run sends them: {_list(irregular)}."
    places = Counter(key for key, _ in _places_in(runs, writing_reads))
    if repeated := [key for key, count in _repeated_writes(runs).items() if count > places[key]]:
        yield f"Only the first and the last of several in a step were tried: {_list(repeated)}."
    tried = {key._replace(is_delivery=False) for key in regular}
    if idle := sorted(background.keys - tried):
        yield f"Left out, because they are also sent while no test runs: {_list(idle)}."


def _list(keys: Sequence[CallKey]) -> str:
    return join_names(list(dict.fromkeys(f"{key.name} from {key.caller}" for key in keys)))


def join_names(names: Sequence[str]) -> str:
    """Return the first few names, and the number of the others."""
    rest = len(names) - MAX_NAMED
    return "; ".join(names[:MAX_NAMED]) + (f"; and {rest} more" if rest > 0 else "")
