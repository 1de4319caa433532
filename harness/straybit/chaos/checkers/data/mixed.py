"""The findings of the mixed workload, which the modules in `checkers/keys/` work out."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.data.protocol import (
    EXPIRED,
    DataFindings,
    Promise,
    ReportContext,
    Risk,
)
from straybit.chaos.checkers.keys import promises
from straybit.chaos.checkers.keys.examples import check_hot_keys
from straybit.chaos.checkers.keys.harm import Harm, KeyFindings, check_keys, describe_intact
from straybit.chaos.checkers.keys.logs import hot_key_logs
from straybit.chaos.checkers.stores import about_store, unread_in
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.history.operations import DataModel, Origin, StoreLayout
from straybit.chaos.history.problems import Problem, sentences
from straybit.journal.data_checks import DataCheck, PromiseVerdict

_CHECKS = {
    Promise.FRESH_READS: promises.check_fresh_reads,
    Promise.FRESH_LISTINGS: promises.check_fresh_listings,
    Promise.LINEARIZABILITY: promises.check_linearizability,
}


class HotKeyFindings(DataFindings):
    """Finds lost and wrong values in the hot keys, which several clients overwrite and delete."""

    checker = "hot-keys"
    workload = "mixed"
    needs = 'cluster.trial(..., workload="mixed")'
    promises = tuple(_CHECKS)

    @property
    @override
    def layouts(self) -> list[StoreLayout]:
        return self.history.layouts_of(DataModel.MIXED)

    @cached_property
    def _stores(self) -> list[KeyFindings]:
        return list(map(check_keys, hot_key_logs(self.history)))

    @cached_property
    @override
    def harm(self) -> list[str]:
        return [
            self._about(keys, line)
            for keys in self._stores
            for line in keys.describe_harm(self.history.start)
        ]

    def _about(self, keys: KeyFindings, line: str) -> str:
        return about_store(self.history, keys.store.layout.name, line)

    @override
    def find_risks_by_store(self) -> Iterator[tuple[StoreLayout, Risk]]:
        for keys in self._stores:
            for harm in keys.harm:
                risk = Risk.WRONG_DATA if harm is Harm.INVENTED else Risk.LOST_WRITES
                yield keys.store.layout, risk

    @property
    @override
    def unread(self) -> list[Problem]:
        return [self._unread(keys, keys.describe_unread()) for keys in self._stores if keys.unread]

    def _unread(self, keys: KeyFindings, line: str) -> Problem:
        return unread_in(self.history, keys.store.layout.name, line)

    @override
    def find_unreadable(self) -> Iterator[Problem]:
        for keys in self._stores:
            for node, error in keys.errors.items():
                yield self._unread(keys, f"some hot keys cannot be read through {node}: {error}")

    @override
    def read_times(self) -> Iterator[float]:
        return (read.began for read in self.history.log if read.origin is Origin.MIXED)

    @override
    def describe_escapes(self) -> list[str]:
        return [f"the damage reached a client: {harm}" for harm in self.harm]

    @override
    def describe(self) -> tuple[list[str], list[str]]:
        problems = [*self.harm, *sentences(self.unread)]
        remarks = [] if problems else [describe_intact(self._stores)]
        return problems, remarks + [line for keys in self._stores for line in keys.describe_gaps()]

    @override
    def find_gaps(self) -> dict[str, str]:
        gaps: dict[str, str] = {}
        for keys in self._stores:
            layout = keys.store.layout
            gaps |= layout.left_out
            if layout.why_stopped:
                gaps["further overwrites"] = layout.why_stopped
            if keys.expired:
                gaps["older hot keys"] = EXPIRED
        return gaps

    @override
    def require(self, promise: Promise) -> None:
        findings = _CHECKS[promise](self.history)
        if findings.verdict is PromiseVerdict.BROKEN:
            raise TrialFailed(f"The promise of {findings.name} was broken {findings.reason}")
        if findings.verdict is PromiseVerdict.UNCHECKED:
            raise InvalidTrial(f"no verdict on {findings.name}: {findings.reason}")

    @override
    def needs_longer_fault(self) -> bool:
        return promises.needs_more_reads(self.history)

    @override
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        hot_keys = check_hot_keys(self.history, context.outcome, zero=context.zero)
        return msgspec.structs.replace(check, hot_keys=hot_keys)
