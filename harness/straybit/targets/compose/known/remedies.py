"""Say whether a known store documents some harm, and what prevents it. This module does no I/O."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping, Sequence

from straybit.backends.containers.containers import service_of
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.history.full_copy import OUTRUN
from straybit.chaos.history.records import TrialHistory
from straybit.targets.compose.known.facts import KnownStore, Weakness, has_process, store_in
from straybit.targets.compose.network.traffic import without_port
from straybit.targets.stores.settings import StoreSettings

_UNDOCUMENTED = "Documented behaviour: no, as far as straybit knows."


def explain_history(
    history: TrialHistory,
    risks: Sequence[Risk],
    *,
    processes: Mapping[str, Sequence[str]],
    groups: Mapping[str, Sequence[str]],
    driven: Sequence[StoreSettings],
) -> Iterator[str]:
    """Explain the harm in a trial, if it is in one known store. `processes` are by container."""

    def stores_of(nodes: Collection[str]) -> list[KnownStore | None]:
        services = {one for node in map(without_port, nodes) for one in groups.get(node, [node])}
        return [store_in(processes.get(service_of(service), ())) for service in services]

    findings = TrialFindings(history)
    harmed = [node for data in findings.data for node in data.wrong_nodes()]
    harmed += findings.crashed
    hit = [service for period in history.periods for service in period.services]
    # Lost objects show at a balancer, which is no store.
    suspects = list(filter(None, stores_of(harmed))) or stores_of([*hit, *findings.crashed])
    store = next(iter(suspects), None)
    if store is None or any(other is not store for other in suspects):
        return
    faults = {period.kind for period in history.periods if store in stores_of(period.services)}
    if any(copy.refusal and not copy.receipt for copy in history.full_copies):
        faults = {OUTRUN}
    lines = [line for own in processes.values() if store_in(own) is store for line in own]
    own = [settings for settings in driven if store in stores_of(settings.nodes)]
    yield from explain_risks(store, risks, faults=faults, command_lines=lines, driven=own)


def explain_risks(
    store: KnownStore,
    risks: Sequence[Risk],
    *,
    faults: set[str],
    command_lines: Sequence[str],
    driven: Sequence[StoreSettings] = (),
) -> Iterator[str]:
    """Yield the first weakness that fits each risk, and then name the risks that have none."""
    left = list(risks)
    for weakness in store.weaknesses:
        applies = faults.intersection(weakness.faults) and has_process(
            weakness.process, command_lines
        )
        if applies and _has_settings(weakness, driven) and weakness.risk in left:
            left = [risk for risk in left if risk not in (weakness.risk, *weakness.also)]
            yield from _describe(weakness)
    if left:
        yield f"Cause of {' and '.join(map(json.dumps, left))}: unknown. {_UNDOCUMENTED}"
        yield f"It may be a bug in {store.name} or in your set-up. Keep the logs for a report."


def _has_settings(weakness: Weakness, driven: Sequence[StoreSettings]) -> bool:
    """Without a driver, they are not known, and the usual cause is the best guess."""
    wanted = weakness.settings.items()
    return all(getattr(settings, name) == value for settings in driven for name, value in wanted)


def _describe(weakness: Weakness) -> Iterator[str]:
    yield f"Likely cause: {weakness.cause}"
    if weakness.manual:
        yield f"Documented behaviour: yes, see {weakness.manual}"
    else:
        yield _UNDOCUMENTED
    if weakness.remedy:
        yield f"To prevent it: {weakness.remedy}"
    else:
        yield "No setting is known to prevent it."
