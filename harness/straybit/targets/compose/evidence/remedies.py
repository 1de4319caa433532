"""Say whether a known store documents some harm, and what prevents it. This module does no I/O."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from straybit.backends.containers.containers import service_of
from straybit.chaos.checkers.culprits import nodes_behind, stores_behind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.full_copies import is_left_behind
from straybit.chaos.checkers.stores import stores_by_service
from straybit.chaos.history.full_copy import OUTRUN
from straybit.chaos.history.records import TrialHistory
from straybit.stores.facts import KnownStore, Weakness
from straybit.stores.roles import has_process, store_in
from straybit.stores.settings import StoreSettings
from straybit.targets.compose.network.traffic import without_port

_UNDOCUMENTED = "Documented behaviour: no, as far as straybit knows."


@dataclass(frozen=True)
class _Software:
    """What runs in the containers, without those of the `excluded` services."""

    processes: Mapping[str, Sequence[str]]
    groups: Mapping[str, Sequence[str]]
    excluded: Collection[str] = ()

    def stores_of(self, nodes: Iterable[str]) -> list[KnownStore | None]:
        names = (one for node in map(without_port, nodes) for one in self.groups.get(node, [node]))
        services = set(map(service_of, names)).difference(self.excluded)
        return [store_in(self.processes.get(service, ())) for service in services]

    def command_lines(self, store: KnownStore) -> list[str]:
        own = (name for name in self.processes if service_of(name) not in self.excluded)
        by_container = [self.processes[name] for name in own]
        return [line for lines in by_container if store_in(lines) is store for line in lines]


def explain_history(
    history: TrialHistory,
    risks: Sequence[Risk],
    *,
    processes: Mapping[str, Sequence[str]],
    groups: Mapping[str, Sequence[str]],
    driven: Sequence[StoreSettings],
) -> Iterator[str]:
    """Explain the harm in each known store that has shown some. `processes` are by container."""
    findings = TrialFindings(history)
    owners = stores_by_service(history)
    for name, own_risks in _risks_by_store(findings, risks).items():
        others = {service for service, owner in owners.items() if owner != name}
        software = _Software(processes, groups, excluded=others)
        if (store := _find_suspect(findings, own_risks, software)) is None:
            continue
        hit = (period for period in history.periods if store in software.stores_of(period.services))
        faults = {period.kind for period in hit}
        copies = [one for one in history.full_copies if store in software.stores_of([one.node])]
        if any(is_left_behind(copy, history) for copy in copies):
            faults = {OUTRUN}
        yield from explain_risks(
            store,
            own_risks,
            faults=faults,
            command_lines=software.command_lines(store),
            driven=[one for one in driven if store in software.stores_of(one.nodes)],
            name=name,
        )


def _risks_by_store(findings: TrialFindings, risks: Sequence[Risk]) -> dict[str, list[Risk]]:
    """The name is empty for the only store, and for harm that no store of a workload has shown."""
    by_store = defaultdict(list)
    for risk in risks:
        for name in stores_behind(findings, [risk]) or [""]:
            by_store[name].append(risk)
    return by_store


def _find_suspect(
    findings: TrialFindings, risks: Sequence[Risk], software: _Software
) -> KnownStore | None:
    """Return the software that has shown the harm, or else was hit, if that is one known store."""
    harmed = [node for risk in risks for node in nodes_behind(findings, risk)]
    hit = [service for period in findings.history.periods for service in period.services]
    # Lost objects show at a balancer, which is no store.
    known = list(filter(None, software.stores_of(harmed)))
    suspects = known or software.stores_of([*hit, *findings.crashed])
    store = next(iter(suspects), None)
    return store if all(other is store for other in suspects) else None


def explain_risks(
    store: KnownStore,
    risks: Sequence[Risk],
    *,
    faults: set[str],
    command_lines: Sequence[str],
    driven: Sequence[StoreSettings] = (),
    name: str = "",
) -> Iterator[str]:
    """Yield the first weakness that fits each risk, and then name the risks that have none.

    `name` tells the store from the others of a description.
    """
    where = f" in {name}" if name else ""
    left = list(risks)
    for weakness in store.weaknesses:
        applies = faults.intersection(weakness.faults) and has_process(
            weakness.process, command_lines
        )
        if applies and _has_settings(weakness, driven) and weakness.risk in left:
            left = [risk for risk in left if risk not in (weakness.risk, *weakness.also)]
            yield from _describe(weakness, where)
    if left:
        yield f"Cause of {' and '.join(map(json.dumps, left))}{where}: unknown. {_UNDOCUMENTED}"
        yield f"It may be a bug in {store.name} or in your set-up. Keep the logs for a report."


def _has_settings(weakness: Weakness, driven: Sequence[StoreSettings]) -> bool:
    """Without a driver, they are not known, and the usual cause is the best guess."""
    wanted = weakness.settings.items()
    return all(getattr(settings, name) == value for settings in driven for name, value in wanted)


def _describe(weakness: Weakness, where: str) -> Iterator[str]:
    yield f"Likely cause{where}: {weakness.cause}"
    if weakness.manual:
        yield f"Documented behaviour: yes, see {weakness.manual}"
    else:
        yield _UNDOCUMENTED
    if weakness.remedy:
        yield f"To prevent it: {weakness.remedy}"
    else:
        yield "No setting is known to prevent it."
