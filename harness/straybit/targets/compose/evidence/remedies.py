"""Find the known store behind each harm, and explain that harm. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from types import MappingProxyType

from msgspec.structs import replace

from straybit.backends.containers.containers import service_of
from straybit.causes.callers import blocked_call
from straybit.causes.kinds import CauseKind
from straybit.causes.records import Advice, Cause
from straybit.chaos.checkers.culprits import DATA_RISKS, nodes_behind, stores_behind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.dependents import find_failed_dependent
from straybit.chaos.checkers.failed_starts import rejects_its_files
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.full_copies import is_left_behind
from straybit.chaos.checkers.hindrances import describe_blocked_call
from straybit.chaos.checkers.leaders import find_handovers
from straybit.chaos.checkers.stores import stores_by_service
from straybit.chaos.history.full_copy import OUTRUN
from straybit.chaos.history.problems import short_name
from straybit.chaos.history.records import TrialHistory
from straybit.stores.facts import BackupFacts, KnownStore
from straybit.stores.roles import store_in
from straybit.targets.compose.evidence.backup_advice import explain_restore
from straybit.targets.compose.evidence.caller_advice import explain_caller
from straybit.targets.compose.evidence.causes import StoreCase
from straybit.targets.compose.evidence.own_data_advice import (
    OwnDataAdvice,
    explain_application,
    has_harmed_own_data,
    has_other_harm,
)
from straybit.targets.compose.evidence.volume_remedy import SuggestVolumes, suggest_volumes
from straybit.targets.compose.network.traffic import without_port

_AS_STORES_SEE_IT = {
    "DownAndUp": "Restart",
    "Update": "Restart",
    "NextUpdate": "Restart",
    "KilledUpdate": "Restart",
    "Rollback": "Restart",
    "OrderlyReboot": "Restart",
    "Reboot": "PowerLoss",
}
_OF_RECOVERY = (Risk.NO_RECOVERY, Risk.LATE_RECOVERY)


@dataclass(frozen=True)
class _Software:
    """Looks up which known store runs in which container, ignoring the `excluded` services."""

    processes: Mapping[str, Sequence[str]]
    groups: Mapping[str, Sequence[str]]
    excluded: Collection[str] = ()

    def stores_of(self, nodes: Iterable[str]) -> list[KnownStore | None]:
        names = (one for node in map(without_port, nodes) for one in self.groups.get(node, [node]))
        services = set(map(service_of, names)).difference(self.excluded)
        return [store_in(self.processes.get(service, ())) for service in services]

    def containers_of(self, store: KnownStore) -> list[str]:
        own = (name for name in self.processes if service_of(name) not in self.excluded)
        return [name for name in own if store_in(self.processes[name]) is store]

    def command_lines(self, store: KnownStore) -> list[str]:
        return [line for name in self.containers_of(store) for line in self.processes[name]]


def explain_history(
    history: TrialHistory,
    risks: Sequence[Risk],
    *,
    processes: Mapping[str, Sequence[str]],
    groups: Mapping[str, Sequence[str]],
    upstreams: Mapping[str, Sequence[str]] = MappingProxyType({}),
    suggest_volumes: SuggestVolumes = suggest_volumes,
) -> Iterator[Advice]:
    """Yield the likely causes of a trial's harm in each known store, with their remedies.

    `processes` has the command lines in each container, and `upstreams` the services behind each S3
    endpoint.
    """
    diagnoses = filter(None, (period.diagnosis for period in history.periods))
    if decisive := [one for one in diagnoses if one.kind is CauseKind.OTHER_MAJOR_VERSION]:
        yield from decisive  # without their store's data, its callers can only fail
        return
    yield from _explain_harm(
        history, risks, _Software(processes, groups), upstreams, suggest_volumes
    )


def _explain_harm(
    history: TrialHistory,
    risks: Sequence[Risk],
    everything: _Software,
    upstreams: Mapping[str, Sequence[str]],
    suggest_volumes: SuggestVolumes,
) -> Iterator[Advice]:
    of_writes = history.write_trace.advice
    yield from filter(None, [history.write_trace.repeated_error])
    obstacles = [period.obstacle for period in history.periods if period.obstacle]
    if obstacles and any(risk in risks for risk in _OF_RECOVERY):
        yield from obstacles
        risks = [risk for risk in risks if risk not in _OF_RECOVERY]
    for advice in () if history.has_restore else of_writes.values():
        yield from advice

    callers = {risk: find_failed_dependent(history, risk) for risk in risks}
    yield from _explain_services(history, callers)
    risks = [risk for risk in risks if not callers[risk]]

    if history.has_restore:
        find_facts = partial(_backup_facts, everything)
        yield from explain_restore(history, risks, find_facts, suggest_volumes)
        return

    findings = TrialFindings(history)
    yield from explain_application(findings, risks, suggest_volumes)
    risks = [risk for risk in risks if has_other_harm(findings, risk)]

    owners = stores_by_service(history)
    for name, own_risks in _risks_by_store(findings, risks).items():
        if name in of_writes or (of_writes and not name):
            continue
        others = {service for service, owner in owners.items() if owner != name}
        software = _Software(everything.processes, everything.groups, excluded=others)
        diagnoses = _diagnoses_in(history, excluded=others if name else ())
        is_own = has_harmed_own_data(findings, name, own_risks)
        for part in diagnoses or _explain_store(findings, name, own_risks, software, upstreams):
            if isinstance(part, Cause):
                yield replace(part, store=name, has_hit_own_data=is_own)
            else:
                yield part


def _explain_store(
    findings: TrialFindings,
    name: str,
    risks: Sequence[Risk],
    software: _Software,
    upstreams: Mapping[str, Sequence[str]],
) -> Iterator[Advice]:
    """Yield advice that explains a trial's harm by the known weaknesses of the store to blame.

    Yield nothing if no single known store is to blame.
    """
    history = findings.history
    if (store := _find_suspect(findings, risks, software, upstreams)) is None:
        return
    hit = (period for period in history.periods if store in software.stores_of(period.services))
    faults = {_AS_STORES_SEE_IT.get(period.kind, period.kind) for period in hit}
    copies = [one for one in history.full_copies if store in software.stores_of([one.node])]
    if any(is_left_behind(copy, history) for copy in copies):
        faults = {OUTRUN}
    survey = next((one for one in history.surveys if store in software.stores_of(one.nodes)), None)
    nodes = survey.nodes if survey else software.containers_of(store)
    case = StoreCase(
        store=store,
        faults=faults,
        services=sorted(set(map(service_of, nodes))),
        command_lines=software.command_lines(store),
        survey=survey,
        handovers=None if survey is None else find_handovers(history, survey),
        dead=[node for node in history.dead if store in software.stores_of([node])],
        rejecting=[node for node in history.dead if rejects_its_files(history, node)],
        has_refused_rot=any(rot.refusal and not rot.has_changed_data for rot in findings.rots),
        name=name,
    )
    own_data = OwnDataAdvice(findings, survey, risks)
    yield from own_data.find_causes(store, case.services)
    yield from case.explain([risk for risk in risks if not own_data.explains(risk)])
    yield from own_data.describe_exemption()


def _explain_services(history: TrialHistory, callers: Mapping[Risk, str]) -> Iterator[Cause]:
    """Yield the likely causes of services that did not recover from a fault.

    For a service whose call to an outside host was blocked, that is the cause.
    """
    hindrances = history.hindrances if Risk.NO_RECOVERY in callers else ()
    blocked = {short_name(one.node): one for one in hindrances if one.hosts}
    for hindrance in blocked.values():
        yield blocked_call(service_of(hindrance.node), describe_blocked_call(hindrance))
    for caller in dict.fromkeys(callers.values()):
        if caller and caller not in blocked and (cause := explain_caller(history, caller)):
            yield cause


def _backup_facts(software: _Software, nodes: Sequence[str]) -> BackupFacts | None:
    known = next(filter(None, software.stores_of(nodes)), None)
    return known.backup if known else None


def _diagnoses_in(history: TrialHistory, *, excluded: Collection[str]) -> list[Cause]:
    """Return the likely causes of harm that a trial's faults recorded when they were applied.

    Causes that concern only `excluded` services are left out. Such a cause was observed in the
    user's set-up, so it is better evidence than a weakness that the store is merely known for.
    """
    diagnoses = []
    for period in history.periods:
        if (diagnosis := period.diagnosis) is None or diagnosis in diagnoses:
            continue
        if set(map(service_of, diagnosis.services or period.services)).difference(excluded):
            diagnoses.append(diagnosis)
    return diagnoses


def _risks_by_store(findings: TrialFindings, risks: Sequence[Risk]) -> dict[str, list[Risk]]:
    """Group the kinds of harm in a trial, such as lost data, by the name of the harmed store.

    The name is empty if the application has only one store, and for harm that no workload has seen
    in a store.
    """
    by_store = defaultdict(list)
    for risk in risks:
        for name in stores_behind(findings, [risk]) or [""]:
            by_store[name].append(risk)
    return by_store


def _find_suspect(
    findings: TrialFindings,
    risks: Sequence[Risk],
    software: _Software,
    upstreams: Mapping[str, Sequence[str]],
) -> KnownStore | None:
    """Return the known store to blame for a trial's harm, or None unless there is exactly one.

    That is the store that has shown the harm, or else the one that the fault has hit.
    """
    harmed = [node for risk in risks for node in nodes_behind(findings, risk)]
    hit = [service for period in findings.history.periods for service in period.services]
    # Lost objects show at a balancer, which is no store.
    known = list(filter(None, software.stores_of(harmed)))
    behind = filter(None, software.stores_of(_stopped_upstreams(findings, risks, upstreams)))
    object_stores = [store for store in behind if store.s3_keys is not None]
    suspects = known or object_stores or software.stores_of([*hit, *findings.crashed])
    store = next(iter(suspects), None)
    return store if all(other is store for other in suspects) else None


def _stopped_upstreams(
    findings: TrialFindings, risks: Sequence[Risk], upstreams: Mapping[str, Sequence[str]]
) -> set[str]:
    """Return the services that a fault has stopped behind an S3 endpoint whose objects were harmed.

    A reboot also stops the balancer and the application, but those keep none of the objects.
    """
    of_data = DATA_RISKS.intersection(risks)
    endpoints = {node for risk in of_data for node in nodes_behind(findings, risk)}
    behind = {service for endpoint in endpoints for service in upstreams.get(endpoint, ())}
    outages = (period for period in findings.history.periods if period.is_outage)
    return behind.intersection(service_of(node) for period in outages for node in period.services)
