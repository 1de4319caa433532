"""What a store has beside its items, such as roles and indexes. This module does no I/O."""

from __future__ import annotations

from abc import abstractmethod
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from straybit.chaos.history.own_data import LostObjects
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import ServerError
from straybit.stores.own_data.contents import DatasetReader
from straybit.stores.surveyor import OWN_PREFIX

MAX_OBJECTS = 20_000
"""Of one kind. If there are more, that kind is not compared."""
MAX_NAMED = 5


class StoreObject(NamedTuple):
    """`dataset` is the one that it belongs to. With a `role`, only that login needs it."""

    kind: str
    name: str
    dataset: str = ""
    role: str = ""


@dataclass
class Inventory:
    """The objects of one node. That of a sequence has its position, and any other one has 0."""

    objects: dict[StoreObject, float] = field(default_factory=dict)
    in_use: dict[StoreObject, float] = field(default_factory=dict)
    """The highest number of a sequence that a row still has. A restore need not go beyond it."""
    unread: dict[str, str] = field(default_factory=dict)
    """The kinds that could not be listed, each with the reason."""
    logins: set[str] = field(default_factory=set)
    """The roles of its other sessions."""
    memberships: set[tuple[str, str]] = field(default_factory=set)
    """Each role with each one that it can act as."""

    def add(self, kind: str, read: Callable[[], Iterable[tuple[StoreObject, float]]]) -> None:
        """Add all of one kind. Raises OSError unless the server has answered."""
        try:
            objects = dict(read())
        except (RefusedError, ServerError) as error:
            self.unread[kind] = describe_error(error)
            return
        if len(objects) > MAX_OBJECTS:
            self.unread[kind] = f"there are over {MAX_OBJECTS:,}"
        for one, position in objects.items():
            if OWN_PREFIX not in one.name + one.dataset:
                self.objects[one] = position


class ObjectReader(DatasetReader):
    """A store whose restore must bring back more than items."""

    @abstractmethod
    def list_objects(self) -> Inventory:
        """Read the node's own. Raises OSError."""


def find_common(inventories: Sequence[Inventory]) -> Inventory:
    """Return what each of them has. A sequence gets its lowest position."""
    first, *others = inventories
    common = Inventory(dict(first.objects))
    for other in others:
        shared = common.objects.keys() & other.objects.keys()
        common.objects = {one: min(common.objects[one], other.objects[one]) for one in shared}
    for inventory in inventories:
        for sequence in common.objects.keys() & inventory.in_use.keys():
            common.objects[sequence] = min(common.objects[sequence], inventory.in_use[sequence])
        common.unread |= inventory.unread
        common.logins |= inventory.logins
        common.memberships |= inventory.memberships
    return common


def find_used_roles(inventory: Inventory, is_named: Callable[[str], bool]) -> set[str]:
    """Return those that have had a session, or that a service names, and all that they act as."""
    roles = {one.role for one in inventory.objects if one.role}
    used = inventory.logins.union(filter(is_named, roles))
    return used | {group for member, group in inventory.memberships if member in used}


def find_lost(
    owed: Mapping[StoreObject, float], restored: Sequence[Inventory], used_roles: Collection[str]
) -> Iterator[LostObjects]:
    """Yield what no node has, and the sequences that are behind on all."""
    groups = defaultdict(list)
    for one, position in sorted(owed.items()):
        positions = [node.objects[one] for node in restored if one in node.objects]
        if not positions or max(positions) < position:
            is_unused = bool(one.role) and one.role not in used_roles
            groups[one.kind, bool(positions), is_unused].append(one.name)
    for (kind, is_behind, is_unused), names in groups.items():
        yield LostObjects(
            kind=kind,
            names=tuple(names[:MAX_NAMED]),
            count=len(names),
            is_behind=is_behind,
            is_unused=is_unused,
        )
