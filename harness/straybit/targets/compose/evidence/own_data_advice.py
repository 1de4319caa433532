"""Explain harm to own data by tables or keys that are not durable. This module does no I/O."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from posixpath import dirname

from straybit.causes import stores, volumes
from straybit.causes.records import Advice, Cause
from straybit.chaos.checkers.data.own import MAX_LINES, OwnDataFindings, name_datasets
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.own_data import CRASHES, DatasetHarm, judge_own_data
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.gaps import format_acceptance
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import SINGLE_COPY, Dataset, StoreSurvey
from straybit.quoting.dollars import escape_dollars
from straybit.stores.facts import KnownStore
from straybit.targets.compose.evidence.original_data import ServiceFolder
from straybit.targets.compose.evidence.volume_remedy import SuggestVolumes

_LOSSES_OF_A_NODE = frozenset({"EmptyDisk", "Retire"})


class OwnDataAdvice:
    """Explains a store's loss of own data by tables or keys that are not durable.

    An example is an unlogged table.
    """

    def __init__(
        self, findings: TrialFindings, survey: StoreSurvey | None, risks: Sequence[Risk]
    ) -> None:
        self._findings = findings
        self._survey = survey
        self._harms = [
            harm
            for harm in OwnDataFindings(findings.history).proven
            if survey and harm.store == survey.name and harm.risk in risks
            if not (harm.wipe or harm.names)
        ]

    def _flaw_behind(self, harm: DatasetHarm) -> str:
        kinds = {period.kind for period in self._findings.history.periods}
        has_peers = self._survey is not None and len(self._survey.nodes) > 1
        if harm.dataset.copies == 1 and has_peers and kinds & _LOSSES_OF_A_NODE:
            return SINGLE_COPY
        if harm.dataset.fragility and kinds & CRASHES:
            return harm.dataset.fragility
        return harm.dataset.volatility if harm.risk is Risk.LOST_OLD_DATA else ""

    def explains(self, risk: Risk) -> bool:
        """Return whether one kind of harm in a trial has only hit data that is not durable.

        An example of such data is an unlogged table.
        """
        findings = self._findings
        others = [data for data in findings.data if not isinstance(data, OwnDataFindings)]
        is_elsewhere = any(risk in data.find_risks() for data in others)
        if risk is Risk.NO_RECOVERY:
            is_elsewhere = bool(check_recovery(findings.history).problems)
        harms = [harm for harm in self._harms if harm.risk is risk]
        return bool(harms) and all(map(self._flaw_behind, harms)) and not is_elsewhere

    def find_causes(self, store: KnownStore, services: Sequence[str]) -> Iterator[Cause]:
        """Yield a likely cause for each reason why lost tables or keys were not durable.

        An example is that a table is unlogged.
        """
        by_flaw = defaultdict(list)
        for harm in filter(self._flaw_behind, self._harms):
            by_flaw[self._flaw_behind(harm)].append(harm.dataset)
        for flaw, datasets in by_flaw.items():
            remedy = store.dataset_remedies.get(flaw, "")
            yield stores.fragile_dataset(
                services, name_datasets(datasets), flaw=flaw, remedy=remedy
            )

    def describe_exemption(self) -> Iterator[str]:
        """Yield the line that the user can add to the description to accept a store's lost data."""
        for harm in self._harms[:1]:
            yield from _describe_exemption(self._harms, f"stores.{harm.store}")


def explain_application(
    findings: TrialFindings, risks: Sequence[Risk], suggest_volumes: SuggestVolumes
) -> Iterator[Advice]:
    """Yield the likely causes of harm that lie in the application itself, and not in a store.

    That is harm to its files and SQLite databases, and to tables that it empties at its start.
    """
    checks = {check.store: check for check in findings.history.own_data}
    by_store = defaultdict(list)
    for harm in OwnDataFindings(findings.history).proven:
        if harm.risk in risks and _is_of_application(harm, checks[harm.store]):
            by_store[harm.store].append(harm)
    for store, harms in by_store.items():
        check = checks[store]
        yield from _explain_wipes(harms)
        yield from explain_places(harms, check, suggest_volumes)
        yield from _explain_abandoned(check)
        yield from suggest_exemption([harm for harm in harms if not harm.names], check)
    if any(harm.names for harms in by_store.values() for harm in harms):
        yield from _suggest_acceptance(findings.history)


def _explain_abandoned(check: OwnDataCheck) -> Iterator[Cause]:
    for database in check.update.databases if check.update else ():
        if database.is_abandoned:
            yield volumes.data_location_changed(check.owner, old=database.name, new=database.twin)


def _suggest_acceptance(history: TrialHistory) -> Iterator[str]:
    """Yield advice on the description's setting that accepts the data changes of a new version.

    The suggested setting also names the gaps that are already accepted, so that one edit is enough.
    """
    checks = history.own_data
    names = [name for check in checks if check.update for name in check.update.accepted]
    harms = (harm for check in checks for harm in judge_own_data(check, history))
    names += (name for harm in harms for name in harm.names)
    yield "If the update is meant to do that, write in x-straybit:"
    yield f"    {format_acceptance(dict.fromkeys(names))}"


def suggest_exemption(harms: Sequence[DatasetHarm], check: OwnDataCheck) -> Iterator[str]:
    """Yield the line that the user can add to the description to accept lost files or tables."""
    key = "own_data" if check.service else f"stores.{check.store}"
    return _describe_exemption(harms, key, check.service)


def has_other_harm(findings: TrialFindings, risk: Risk) -> bool:
    """Return whether some of a trial's harm of a given kind cannot be blamed on the application.

    The application is to blame for harm to its files and SQLite databases, and to tables that it
    empties at its start.
    """
    checks = {check.store: check for check in findings.history.own_data}
    harms = [harm for harm in OwnDataFindings(findings.history).proven if harm.risk is risk]
    others = [data for data in findings.data if not isinstance(data, OwnDataFindings)]
    if not harms or findings.spread.all_damage or any(risk in one.find_risks() for one in others):
        return True
    return not all(_is_of_application(harm, checks[harm.store]) for harm in harms)


def has_harmed_own_data(findings: TrialFindings, store: str, risks: Sequence[Risk]) -> bool:
    """Return whether a trial has harmed the user's own data in a store, in one of the given ways.

    `store` is empty if the application has only one.
    """
    checks = {check.store: check for check in findings.history.own_data}
    harms = (harm for harm in OwnDataFindings(findings.history).proven if harm.risk in risks)
    in_stores = (harm for harm in harms if not _is_of_application(harm, checks[harm.store]))
    return any(store in ("", harm.store) for harm in in_stores)


def _is_of_application(harm: DatasetHarm, check: OwnDataCheck) -> bool:
    is_abandoned = check.update and any(one.is_abandoned for one in check.update.databases)
    return bool(check.service or harm.wipe or harm.names or is_abandoned)


def _explain_wipes(harms: Sequence[DatasetHarm]) -> Iterator[Cause]:
    for wipe in [harm.wipe for harm in harms if harm.wipe][:1]:
        yield volumes.wiped_at_start(wipe.service, wipe.statement)


def explain_places(
    harms: Sequence[DatasetHarm], check: OwnDataCheck, suggest_volumes: SuggestVolumes
) -> Iterator[Advice]:
    """Yield a cause for each folder that has lost data since it is in no volume, with the fix."""
    places = {_folder_of(harm.dataset): harm.place for harm in harms if harm.place}
    if not places:
        return
    service, folders = check.service, list(places)[:MAX_LINES]
    remedy = suggest_volumes([ServiceFolder(service, folder) for folder in folders])
    for folder in folders:
        yield volumes.data_in_no_volume(service, folder, place=places[folder], remedy=remedy)
    if check.files and (unused := check.files.unused_points):
        yield f"Its volume at {unused[0]} has no files."


def _path_of(dataset: Dataset) -> str:
    """Return the path of a data folder in its container, or of the SQLite file that has a table."""
    return dataset.name.rpartition(":")[0] if dataset.kind == "table" else dataset.name


def _folder_of(dataset: Dataset) -> str:
    return dataset.name if dataset.kind == "folder" else dirname(_path_of(dataset))


def _describe_exemption(harms: Sequence[DatasetHarm], key: str, service: str = "") -> Iterator[str]:
    losses = (harm for harm in harms if harm.risk is not Risk.WRONG_DATA)
    names = map(_name_for_exemption, losses)
    if lost := list(dict.fromkeys(names)):
        yield f"If that data of yours may be lost, like a cache, add to {key}:"
        line = f"exempt: {_as_list(lost[:MAX_LINES])}"
        yield f"    {service}: {{{line}}}" if service else f"    {line}"


def _name_for_exemption(harm: DatasetHarm) -> str:
    return harm.exemption or (_path_of(harm.dataset) if harm.place else harm.dataset.name)


def _as_list(texts: Sequence[str]) -> str:
    return escape_dollars(json.dumps(texts, ensure_ascii=False))
