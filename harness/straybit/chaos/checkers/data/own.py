"""The findings about the user's own data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.data.own_files import (
    NO_DATA_YET,
    count_compared,
    describe_files,
    describe_warnings,
    lacks_data,
)
from straybit.chaos.checkers.data.own_values import (
    count_not_found,
    describe_values,
    summarize_update,
)
from straybit.chaos.checkers.data.protocol import DataFindings, Promise, ReportContext, Risk
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.checkers.own_data import DatasetHarm, judge_own_data, was_left_behind
from straybit.chaos.checkers.stores import about_store
from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.problems import Problem, ProblemKind, sentences
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import Dataset
from straybit.chaos.history.visitor import names_visitor
from straybit.journal.data_checks import DataCheck

MAX_LINES = 5
MAX_NAMED = 3


class OwnDataFindings(DataFindings):
    """Finds out whether a trial has lost or changed the user's own rows and files."""

    checker = "own-data"

    @property
    @override
    def layouts(self) -> list[StoreLayout]:
        history = self.history
        checked = {check.store for check in history.own_data}
        return [one for one in history.usual_layouts if one.name in checked]

    @property
    @override
    def has_checked(self) -> bool:
        return bool(self.layouts) or any(check.service for check in self.history.own_data)

    @cached_property
    def _all(self) -> list[DatasetHarm]:
        history = self.history
        return [harm for check in history.own_data for harm in judge_own_data(check, history)]

    @property
    def proven(self) -> list[DatasetHarm]:
        """The proven harm to the user's data, with one entry for each table or other dataset."""
        return [harm for harm in self._all if not harm.excuse]

    def _lines(self, *risks: Risk) -> list[str]:
        harms = [harm for harm in self.proven if harm.risk in risks]
        stores = {layout.name for layout in self.layouts}
        lines = [
            about_store(self.history, harm.store, str(harm)) if harm.store in stores else str(harm)
            for harm in harms[:MAX_LINES]
        ]
        if len(harms) > MAX_LINES:
            lines.append(f"there is harm in {len(harms) - MAX_LINES} more")
        return lines

    @property
    @override
    def harm(self) -> list[str]:
        return self._lines(Risk.LOST_OLD_DATA, Risk.WRONG_DATA)

    @property
    @override
    def unread(self) -> list[Problem]:
        harms = [harm for harm in self.proven if harm.risk is Risk.NO_RECOVERY]
        lines = self._lines(Risk.NO_RECOVERY)
        return [
            Problem(ProblemKind.UNREADABLE, line, store=harm.store)
            for harm, line in zip(harms, lines, strict=False)  # the last line may stand for several
        ]

    @override
    def find_risks_by_store(self) -> Iterator[tuple[StoreLayout, Risk]]:
        for layout in self.layouts:
            for harm in self.proven:
                if harm.store == layout.name and harm.risk is not Risk.NO_RECOVERY:
                    yield layout, harm.risk

    @override
    def find_risks(self) -> list[Risk]:
        """Return the kinds of harm to the user's own data, including files outside stores."""
        return [harm.risk for harm in self.proven if harm.risk is not Risk.NO_RECOVERY]

    @override
    def find_unreadable(self) -> list[Problem]:
        """Return an empty list, since the workload's findings already list unreadable nodes."""
        return []

    @override
    def read_times(self) -> list[float]:
        """Return the times of the reads that found the user's own data lost or changed.

        The system had not recovered by then.
        A read that found no harm must not lengthen the recovery time, and is left out.
        """
        harmed = {harm.store for harm in self.proven}
        checks = [check for check in self.history.own_data if check.store in harmed]
        return [check.read_at for check in checks if check.read_at is not None]

    @override
    def describe_escapes(self) -> list[str]:
        return self.harm

    @override
    def describe(self) -> tuple[list[str], list[str]]:
        """Return two lists for a trial's report: the harm to the user's data, and other remarks.

        The method `add_to` reports how much of that data was checked.
        """
        problems = [*self.harm, *sentences(self.unread)]
        if not problems and (summary := summarize_update(self.history.own_data)):
            return problems, [summary]
        is_alone = not (problems or self.history.workloads)
        return problems, ["no loss of your own data was found"] if is_alone else []

    @override
    def find_gaps(self) -> dict[str, str]:
        """Return no gaps, since `add_to` itself reports which of the user's data went unchecked.

        It does so even in storms.
        """
        return {}

    @override
    def require(self, promise: Promise) -> None:
        """Do nothing: promises, such as fresh reads, are never checked on the user's own data."""

    @override
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        checks = self.history.own_data
        amounts = {
            one.store: describe_files(one) or describe_values(one) or _describe_amount(one)
            for one in checks
        }
        doubts = [*self._describe_doubts(), *self._describe_idle_wipes()]
        doubts += [line for one in checks for line in describe_warnings(one)]
        doubts += [line for one in checks for line in _describe_objects(one)]
        caches = {layout.name for layout in self.history.workloads if layout.is_cache}
        has_read_stores = {one.name for one in self.history.surveys} <= {*amounts, *caches}
        writers = (node for layout in self.history.workloads for node in layout.writers)
        is_in_use = any(map(names_visitor, writers))
        is_empty = has_read_stores and lacks_data(checks, is_in_use=is_in_use) and not self.proven
        unread = list(self._describe_unread())
        if self.history.probes and self.history.probes[-1].problems:  # the result says that
            doubts += [f"in a trial that did not fully recover, {line}" for line in unread]
            unread = []
        return msgspec.structs.replace(
            check,
            own_amounts=amounts,
            own_doubts=(*doubts, *[NO_DATA_YET] * is_empty),
            own_unread=tuple(unread),
            own_intact=count_compared(checks),
            has_no_data=is_empty,
            own_not_found=count_not_found(checks),
        )

    def _describe_doubts(self) -> Iterator[str]:
        """Yield a sentence for each possible but unproven harm to the user's own data.

        The sentences have no counts, so that repeats are identical and a run prints each only once.
        """
        datasets = defaultdict(list)
        owners = {check.store: check.owner for check in self.history.own_data}
        for harm in self._all:
            if harm.excuse:
                datasets[owners[harm.store], _UNPROVEN[harm.risk], harm.excuse].append(harm.dataset)
        for (store, event, excuse), own in datasets.items():
            yield (
                f"in {store}, data of {name_datasets(own)} {event}. "
                f"straybit cannot tell whether that is harm: {excuse}"
            )

    def _describe_unread(self) -> Iterator[str]:
        for check in self.history.own_data:
            if unread := [change for change in check.changes if change.why_unread]:
                names = name_datasets([change.dataset for change in unread])
                reason = unread[0].why_unread
                yield f"straybit could not check {names} in {check.owner} ({reason})"
            if samples := [change.dataset for change in check.changes if change.is_sample]:
                names = name_datasets(samples)
                yield f"straybit compared only a sample of {names} in {check.owner}"
            if check.is_incomplete:
                yield f"straybit compared only some of your data in {check.owner}"
            if check.files and (reason := check.files.why_unread):
                yield f"straybit could not check the files of {check.store} ({reason})"

    def _describe_idle_wipes(self) -> Iterator[str]:
        for check in self.history.own_data:
            idle = [change for change in check.changes if change.wipe and not change.size]
            if idle and not was_left_behind(check, self.history):
                wipe, names = idle[0].wipe, name_datasets([change.dataset for change in idle])
                assert wipe is not None
                yield (
                    f"at its start, {wipe.service} sends `{wipe.statement}`. "
                    f"That lost nothing, since {names} was empty"
                )


_UNPROVEN = {
    Risk.LOST_OLD_DATA: "went missing",
    Risk.WRONG_DATA: "changed",
    Risk.NO_RECOVERY: "became unreadable",
}


def name_datasets(datasets: Sequence[Dataset]) -> str:
    """Return a phrase that lists datasets, such as `your table a (also b, c, and 2 more)`."""
    others = [dataset.name for dataset in datasets[1:MAX_NAMED]]
    if len(datasets) > MAX_NAMED:
        others.append(f"and {len(datasets) - MAX_NAMED} more")
    first = f"your {datasets[0].kind} {datasets[0].name}"
    return f"{first} (also {', '.join(others)})" if others else first


def _describe_objects(check: OwnDataCheck) -> Iterator[str]:
    """Yield notes on a restored store's schema objects, such as indexes and roles.

    They name the objects that were not compared, and the missing ones that no service is known to
    use.
    """
    if check.not_compared:
        yield f"after the restore of {check.store}, straybit did not compare {check.not_compared}"
    if check.objects is None:
        return
    for what, why in check.objects.unread.items():
        yield f"after the restore of {check.store}, straybit could not compare {what} ({why})"
    for lost in check.objects.lost:
        if lost.is_unused:
            more = f" and {lost.count - 1:,} more" if lost.count > 1 else ""
            yield (
                f"the restore of {check.store} lacks your {lost.kind} {lost.names[0]}{more}, "
                "which no service is known to use"
            )


def _describe_amount(check: OwnDataCheck) -> str:
    changes = [change for change in check.changes if change.nodes or change.is_gone]
    if not changes:
        line = f"straybit found none of your own data to compare in {check.store}"
        return "; ".join([line, *check.omissions])
    amounts = []
    if sampled := sum(change.compared for change in changes):
        share = "a sample of " if any(change.is_sample for change in changes) else ""
        amounts.append(f"compared {share}{count_of(sampled, check.item)}")
    counted = sum(change.size or 0 for change in changes)
    if counted > sampled or not sampled:
        amounts.append(f"counted {count_of(counted, check.item)}")
    names = name_datasets([change.dataset for change in changes])
    total = " and ".join(amounts) + (" in all," if len(changes) > 1 else "")
    line = f"in {check.owner}, the last trial {total} of {names}"
    nodes = sorted({node for change in changes for node in change.nodes})
    if nodes and not check.service:
        line += f", on {', '.join(nodes)}"
    if check.objects and check.objects.compared:
        line += f"; it also compared {count_of(check.objects.compared, 'other object')} by name"
    return "; ".join([line, *check.omissions])


def describe_unchecked(history: TrialHistory) -> str:
    """Tell the user in which stores their own data was not checked, and how to have it checked.

    Return an empty string if there is no such store.
    The workload is no substitute: a store may keep its table, and lose one with other settings.
    """
    is_model = history.traits.is_shared
    checked = {check.store for check in history.own_data}
    layouts = (one for one in history.usual_layouts if not (one.is_application or one.is_cache))
    stores = [one for one in layouts if one.name not in checked]
    unwatched = [one.name for one in stores if set(one.readers).isdisjoint(history.compared)]
    if is_model or not unwatched:
        return ""
    subject = "your own data was not checked"
    if checked:
        subject += f" in {', '.join(unwatched)}"
    surveys = [one for one in history.surveys if one.name in unwatched and one.can_read_own_data]
    if places := [f"stores.{one.name}" for one in surveys if not one.checks_own_data]:
        return f"{subject}; for that, add `check_own_data: true` to {' and '.join(places)}"
    if surveys:
        return f"{subject} after one of the trials, which ended early or followed harm"
    if not history.compared:
        return f"{subject}; for that, add a `state` command to straybit.yaml"
    return f"{subject}, apart from the `state` of {', '.join(history.compared)}"
