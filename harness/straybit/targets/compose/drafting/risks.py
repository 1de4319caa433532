"""The risks of data loss that `init` sees before any test. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from enum import Enum
from itertools import filterfalse

from straybit.backends.containers.containers import service_of
from straybit.causes.starts import NOTHING_COMES_BACK
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.history.survey import SINGLE_COPY, Dataset, StoreSurvey
from straybit.report.suite.saving_steps import TITLE, describe_steps
from straybit.stores.facts import KnownStore, Weakness
from straybit.stores.roles import has_process
from straybit.stores.versions import is_pinned
from straybit.stores.weaknesses import Presence, assess, is_met, quote_setting
from straybit.targets.compose.drafting.seen import SeenApplication
from straybit.targets.compose.evidence.original_data import ServiceFolder
from straybit.targets.compose.evidence.volume_remedy import suggest_volumes

MAX_NAMED = 3


class _Event(Enum):
    """A kind of incident that can lose data, such as a crash, from common to rare."""

    NEW_CONTAINER = "A new container loses data"
    RESTART = "A restart or a crash can empty some data"
    CRASH = "A crash can lose writes"
    FAILOVER = "A failover can lose writes"
    POWER_FAILURE = "A power failure can lose writes"
    LOST_DISK = "One lost disk loses data"


def list_risks(seen: SeenApplication) -> list[str]:
    """Return a sentence for each risk of data loss that `init` has seen in an application.

    The worst come first.
    """
    reasons = defaultdict(list)
    reasons[_Event.NEW_CONTAINER] = [reason for reason, _ in _outside_volumes(seen)]
    for cluster in seen.known:
        tried = seen.tried_store(cluster)
        if cluster.store is None or tried is None or tried.survey is None or tried.is_cache:
            continue
        lines = [line for name in cluster.services for line in seen.processes.get(name, ())]
        weaknesses = _of_lost_writes(
            cluster.store, lines, fails_over=bool(seen.failover_of(cluster))
        )
        for event, reason in (*_in_datasets(tried.survey), *_in_settings(tried.survey, weaknesses)):
            reasons[event].append(reason)

    by_reason: dict[str, str] = {}
    for event in _Event:
        for reason in reasons[event]:
            by_reason.setdefault(reason, f"{event.value}: {reason}.")
    regressions = [store.regression for store in seen.stores if store.regression]
    others = [*_of_a_reboot(seen), *_of_a_pull(seen), *seen.risks]
    return [*regressions, *by_reason.values(), *others]


def list_precautions(seen: SeenApplication) -> list[str]:
    """Return advice on moving data into volumes, and on saving it before any such change."""
    folders = [folder for _, folder in _outside_volumes(seen)]
    surveys = filter(None, (store.survey for store in seen.stores))
    lines = []
    if folders:
        remedy = suggest_volumes(folders, seen.original)
        lines += f"To keep the data in new containers, {remedy.text}".splitlines()
    if steps := describe_steps(seen.original.find_unsaved(folders, surveys)):
        lines += [f"{TITLE}:", *(f"  {line}" for line in steps)]
    return lines


def _outside_volumes(seen: SeenApplication) -> Iterator[tuple[str, ServiceFolder]]:
    """Yield each data folder that is in no volume, with a sentence on why it would be lost."""
    caches = {node for store in seen.stores if store.is_cache for node in store.settings.nodes}
    places = (one for one in seen.data_places if one.service not in caches)
    at_risk = [one for one in places if one.is_data and not one.survives]
    for one in at_risk:
        yield f"{one}, which is {one.place}", ServiceFolder(one.service, one.folder)
    for name, folder in seen.unmounted:  # a store may not have saved anything yet
        if service_of(name) not in caches.union(one.service for one in at_risk):
            reason = f"{name} keeps its data in {folder}, which is in no volume"
            yield reason, ServiceFolder(service_of(name), folder)


def _of_a_reboot(seen: SeenApplication) -> Iterator[str]:
    if not seen.callers or seen.description.up_at_boot:
        return
    if not seen.with_policy:
        yield NOTHING_COMES_BACK
        return
    stores = [service for cluster in seen.known for service in cluster.services]
    if left_down := sorted({*stores, *seen.checked_callers}.difference(seen.with_policy)):
        yield f"A reboot leaves {', '.join(left_down)} down, for lack of a `restart` policy."


def _of_a_pull(seen: SeenApplication) -> Iterator[str]:
    caches = {node for store in seen.stores if store.is_cache for node in store.settings.nodes}
    for cluster in seen.known:
        with_data = (service for service in cluster.services if service not in caches)
        images = dict.fromkeys(filter(None, map(seen.written_images.get, with_data)))
        if cluster.store and cluster.store.data_marker:
            for image in filterfalse(is_pinned, images):
                yield (
                    f"A pull can bring another major version of {cluster.store.name}, which may "
                    f"refuse or ignore your data: the tag of {image} has no version."
                )


def _of_lost_writes(
    store: KnownStore, lines: Sequence[str], *, fails_over: bool
) -> Iterator[Weakness]:
    """Yield a store's known weaknesses that can lose writes as it is configured, and can be fixed.

    A weakness that no setting prevents says nothing about the user's set-up.
    """
    for weakness in store.weaknesses:
        applies = has_process(weakness.process, lines) and (
            fails_over or not weakness.needs_failover
        )
        if applies and weakness.remedy and weakness.risk is Risk.LOST_WRITES:
            yield weakness


def _event_of(weakness: Weakness) -> _Event | None:
    if weakness.needs_failover:
        return _Event.FAILOVER
    if "Kill" in weakness.faults:
        return _Event.CRASH
    return _Event.POWER_FAILURE if "PowerLoss" in weakness.faults else None


def _in_settings(
    survey: StoreSurvey, weaknesses: Iterable[Weakness]
) -> Iterator[tuple[_Event, str]]:
    for weakness in weaknesses:
        if (event := _event_of(weakness)) is None:
            continue
        if (assessment := assess(weakness, survey)).presence is Presence.SHOWN:
            steps = (
                f". To prevent it, {weakness.remedy.rstrip('.')}" if weakness.needs_steps else ""
            )
            yield event, assessment.evidence + steps
            continue
        if (new := survey.new_dataset) and is_met(weakness, new.settings):
            values = (f"`{name}: {new.settings[name]}`" for name in weakness.when)
            yield event, f"in {survey.name}, {_by_default(new)} has {' and '.join(values)}"
        by_values = defaultdict(list)
        for dataset in survey.datasets:
            if is_met(weakness, dataset.settings):
                values = (quote_setting(name, dataset.settings[name]) for name in weakness.when)
                by_values[" and ".join(values)].append(dataset)
        for quoted, datasets in by_values.items():
            yield event, f"in {survey.name}, {quoted} for {datasets[0]}{_likewise(datasets)}"


def _in_datasets(survey: StoreSurvey) -> Iterator[tuple[_Event, str]]:
    by_flaw = defaultdict(list)
    for dataset in survey.datasets:
        if dataset.volatility:
            by_flaw[_Event.RESTART, dataset.volatility].append(dataset)
        if dataset.copies == 1 < len(survey.nodes):
            by_flaw[_Event.LOST_DISK, SINGLE_COPY].append(dataset)
    for (event, flaw), datasets in by_flaw.items():
        yield event, f"in {survey.name}, {datasets[0]} {flaw}{_likewise(datasets)}"
    if (new := survey.new_dataset) and new.copies == 1 < len(survey.nodes):
        yield _Event.LOST_DISK, f"in {survey.name}, {_by_default(new)} {SINGLE_COPY}"


def _by_default(new: Dataset) -> str:
    return (
        f"you have no {new.kind} yet, and unlike straybit's, a new one with the server's defaults"
    )


def _likewise(datasets: Sequence[Dataset]) -> str:
    names = [dataset.name for dataset in datasets[1:MAX_NAMED]]
    if len(datasets) > MAX_NAMED:
        names.append("and more")
    return f" (also {', '.join(names)})" if names else ""
