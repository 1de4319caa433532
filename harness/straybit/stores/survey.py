"""Ask the drivers of a store for one read-only survey. What a node does not tell is unknown."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import Any

import msgspec

from straybit.backends.clock import LIVE
from straybit.chaos.history.survey import Dataset, NodeRole, NodeSurvey, StoreSurvey
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import Driver
from straybit.stores.node import StoreNode
from straybit.stores.settings import AUTO, DEFAULT, StoreSettings
from straybit.stores.surveyor import MAX_DATASETS, MAX_LISTED

Lend = Callable[[str], AbstractContextManager[Driver[Any, Any]]]
"""Lends the driver of a node."""

_LIMITS_OF_LISTS = (MAX_DATASETS + 1, MAX_LISTED)
"""Where a driver stops. For some, each dataset takes a request."""
_LEFT_TO_SERVER = (DEFAULT, AUTO, None)


def survey_store(
    name: str, nodes: Sequence[StoreNode[Any]], lend: Lend, *, away: Collection[str] = ()
) -> StoreSurvey:
    """Ask all nodes at once, apart from those that are `away`."""
    present = [node.name for node in nodes if node.name not in away]
    answers = LIVE.together([partial(_survey_node, lend, node) for node in present])
    by_node = {node.name: NodeSurvey(unseen={"settings": "it is away"}) for node in nodes}
    by_node.update(zip(present, answers, strict=True))
    listed, error = _list_datasets(lend, {node: by_node[node] for node in present})
    settings = nodes[0].settings_in_force
    datasets = [dataset for dataset in listed if not settings.is_exempt(dataset.name)]
    return StoreSurvey(
        name=name,
        nodes=dict(_with_upstreams(by_node, nodes)),
        described=_described(settings),
        origins={name: str(one.origin) for name, one in nodes[0].run.copied.items()},
        checks_own_data=settings.check_own_data,
        datasets=tuple(datasets[:MAX_DATASETS]),
        has_more_datasets=len(datasets) > MAX_DATASETS or len(listed) in _LIMITS_OF_LISTS,
        exempt_count=len(listed) - len(datasets),
        new_dataset=None if listed or error else _ask_for_defaults(lend, present[0]),
        why_no_datasets=error,
    )


def _as_text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def _described(settings: StoreSettings) -> dict[str, str]:
    values = msgspec.structs.asdict(settings)
    chosen = (name for name in settings.durability if values[name] not in _LEFT_TO_SERVER)
    return {name: _as_text(values[name]) for name in chosen}


def _survey_node(lend: Lend, node: str) -> NodeSurvey:
    members: dict[str, Any] = {}
    settings: dict[str, str] = {}
    unseen: dict[str, str] = {}
    with lend(node) as driver:
        surveyor = driver.surveyor()

        def read_settings() -> dict[str, str]:
            for name, value in surveyor.settings():
                settings[name] = _as_text(value)
            return settings

        questions: dict[str, Callable[[], object]] = {
            "settings": read_settings,
            "is_sharded": surveyor.is_sharded,
            "role": driver.role,
            "follows": surveyor.upstream,
            "version": surveyor.version,
            "filters": lambda: tuple(surveyor.filters()),
        }
        for member, ask in questions.items():
            try:
                members[member] = ask()
            except Exception as error:  # a fork of the store may answer in another form
                unseen[member] = describe_error(error)
                if isinstance(error, TimeoutError):
                    break
    return NodeSurvey(**{**members, "settings": settings}, unseen=unseen)


def _with_upstreams(
    answers: Mapping[str, NodeSurvey], nodes: Sequence[StoreNode[Any]]
) -> Iterator[tuple[str, NodeSurvey]]:
    leaders = [name for name, one in answers.items() if one.role is NodeRole.LEADER]
    hosts = {node.name: node.hosts() for node in nodes}
    for name, answer in answers.items():
        follows = ""
        if answer.role is NodeRole.FOLLOWER:
            host = answer.follows
            named = [other for other in hosts if other != name and host in hosts[other]]
            candidates = named if host else leaders
            follows = candidates[0] if len(candidates) == 1 else host
        yield name, msgspec.structs.replace(answer, follows=follows)


def _list_datasets(lend: Lend, answers: Mapping[str, NodeSurvey]) -> tuple[list[Dataset], str]:
    """Ask the leader, or that of each shard."""
    leaders = [name for name, one in answers.items() if one.role is NodeRole.LEADER]
    is_sharded = any(one.is_sharded for one in answers.values())
    asked = leaders if is_sharded else (leaders or list(answers))[:1]
    by_name = {}
    problem = "" if asked else "no node could be asked"
    for node in asked:
        try:
            with lend(node) as driver:
                for dataset in driver.surveyor().datasets():
                    by_name[dataset.name] = dataset
        except Exception as error:  # as above
            problem = describe_error(error)
    return sorted(by_name.values(), key=_strength), problem


def _ask_for_defaults(lend: Lend, node: str) -> Dataset | None:
    with suppress(OSError), lend(node) as driver:
        return driver.surveyor().new_dataset()
    return None


def _strength(dataset: Dataset) -> tuple[bool, int, str]:
    return not dataset.volatility, dataset.copies or 0, dataset.name
