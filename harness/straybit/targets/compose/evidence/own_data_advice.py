"""Explain harm to the user's own data by the flaws of its datasets. This module does no I/O."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence

from straybit.chaos.checkers.data.own import MAX_LINES, OwnDataFindings, name_datasets
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.own_data import DatasetHarm
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.history.survey import SINGLE_COPY, StoreSurvey
from straybit.stores.facts import KnownStore

_LOSSES_OF_A_NODE = frozenset({"EmptyDisk", "Retire"})


class OwnDataAdvice:
    """About those of some `risks` that the user's data in one store has shown."""

    def __init__(
        self, findings: TrialFindings, survey: StoreSurvey | None, risks: Sequence[Risk]
    ) -> None:
        self._findings = findings
        self._survey = survey
        self._harms = [
            harm
            for harm in OwnDataFindings(findings.history).proven
            if survey and harm.store == survey.name and harm.risk in risks
        ]

    def _flaw_behind(self, harm: DatasetHarm) -> str:
        kinds = {period.kind for period in self._findings.history.periods}
        has_peers = self._survey is not None and len(self._survey.nodes) > 1
        if harm.dataset.copies == 1 and has_peers and kinds & _LOSSES_OF_A_NODE:
            return SINGLE_COPY
        return harm.dataset.volatility if harm.risk is Risk.LOST_OLD_DATA else ""

    def explains(self, risk: Risk) -> bool:
        """Return whether a risk has shown only in datasets with a flaw that causes it."""
        findings = self._findings
        others = [data for data in findings.data if not isinstance(data, OwnDataFindings)]
        is_elsewhere = any(risk in data.find_risks() for data in others)
        if risk is Risk.NO_RECOVERY:
            is_elsewhere = bool(check_recovery(findings.history).problems)
        harms = [harm for harm in self._harms if harm.risk is risk]
        return bool(harms) and all(map(self._flaw_behind, harms)) and not is_elsewhere

    def describe_causes(self, store: KnownStore, where: str) -> Iterator[str]:
        """Yield each such flaw, with its remedy."""
        by_flaw = defaultdict(list)
        for harm in filter(self._flaw_behind, self._harms):
            by_flaw[self._flaw_behind(harm)].append(harm.dataset)
        for flaw, datasets in by_flaw.items():
            yield f"Likely cause{where}: {name_datasets(datasets)} {flaw}."
            if remedy := store.dataset_remedies.get(flaw):
                yield f"To prevent it: {remedy}"

    def describe_exemption(self) -> Iterator[str]:
        """Yield the line with which the description accepts the loss."""
        if lost := [harm for harm in self._harms if harm.risk is not Risk.WRONG_DATA]:
            names = json.dumps([harm.dataset.name for harm in lost[:MAX_LINES]], ensure_ascii=False)
            yield f"If that data of yours may be lost, like a cache, add to stores.{lost[0].store}:"
            yield f"    exempt: {names.replace('$', '$$')}"
