"""Give straybit's topic the weakest settings among the user's. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple, TypeVar

import msgspec

from straybit.chaos.history.survey import Dataset
from straybit.stores.settings import AUTO, StoreSettings

S = TypeVar("S", bound=StoreSettings)


class Copied(NamedTuple):
    """The value of a setting that is `auto`, and the dataset that has it."""

    value: object
    origin: Dataset


def copy_weakest(
    settings: StoreSettings, datasets: Iterable[Dataset], *, node_count: int, stops_all: bool
) -> dict[str, Copied]:
    """Unless a trial `stops_all` nodes, it needs data that can fail over, and that is on disk."""
    offers = [
        (name, choice, dataset)
        for dataset in datasets
        if stops_all or _is_sturdy(dataset, node_count)
        for name, choice in settings.copy_from(dataset).items()
    ]
    copied: dict[str, Copied] = {}
    for name, choice, dataset in sorted(offers, key=lambda offer: offer[1].strength):
        if getattr(settings, name) == AUTO:
            copied.setdefault(name, Copied(choice.value, dataset))
    return copied


def _is_sturdy(dataset: Dataset, node_count: int) -> bool:
    return not dataset.volatility and (node_count == 1 or dataset.copies != 1)


def without_auto(settings: S, copied: Mapping[str, Copied], node_count: int) -> S:
    """Return the settings in force. What no dataset has decided gets the driver's default."""
    defaults = type(settings)(kind=settings.kind)
    names = (name for name in settings.followers if getattr(settings, name) == AUTO)
    values = {name: getattr(defaults, name) for name in names}
    values |= {name: one.value for name, one in copied.items()}
    return msgspec.structs.replace(settings, **values).for_nodes(node_count)


def as_drafted(settings: S) -> S:
    """Return the settings with all that only a new draft turns on."""
    followers = dict.fromkeys(settings.followers, AUTO)
    return msgspec.structs.replace(settings, check_own_data=True, **followers)
