"""The roles of a cluster's nodes. Nodes with the same role are tried as one; pure."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.description.links import Model

Groups = Mapping[str, tuple[str, ...]]


@dataclass(frozen=True)
class Roles:
    """`groups` has the services of each role that has several. x-straybit lacks the `implied`."""

    groups: Groups
    implied: Groups

    def of(self, node: str) -> str:
        """Return the role of a node: its group, or else its service."""
        service = service_of(node)
        return next((name for name in self.groups if service in self.groups[name]), service)

    def nodes_by_role(self, nodes: Collection[str]) -> dict[str, list[str]]:
        """Sort nodes into their roles."""
        by_role = defaultdict(list)
        for node in sorted(nodes):
            by_role[self.of(node)].append(node)
        return dict(by_role)


def find_roles(model: Model, declared: Groups) -> Roles:
    """Return the largest groups that run one image, and group the other services that are alike."""
    ungrouped = set(model["services"])
    groups = {}
    for name in sorted(declared, key=lambda name: (-len(declared[name]), name)):
        images = {_image_of(model, service) for service in declared[name]}
        if len(images) == 1 and ungrouped.issuperset(declared[name]):
            groups[name] = declared[name]
            ungrouped.difference_update(declared[name])

    alike = defaultdict(list)
    for service in sorted(ungrouped):
        alike[_image_of(model, service), _likeness(model, service)].append(service)
    implied: dict[str, tuple[str, ...]] = {}
    for services in alike.values():
        if len(services) > 1:
            taken = {*model["services"], *declared, *implied}
            implied[_name_for(services, taken)] = tuple(services)
    return Roles(groups | implied, implied)


def _image_of(model: Model, service: str) -> str:
    settings = model["services"][service]
    return str(settings.get("image") or settings.get("build"))


def _likeness(model: Model, service: str) -> str:
    """Return what is equal in services that are numbered, or are set up in the same way."""
    if _stem(service) != service:
        return _stem(service)
    settings = model["services"][service]
    return str([settings.get(key) for key in ("entrypoint", "command", "environment", "configs")])


def _stem(service: str) -> str:
    return re.sub(r"[-_.]?\d+$", "", service)


def _name_for(services: Sequence[str], taken: Collection[str]) -> str:
    stem = _stem(services[0])
    return stem if stem and stem not in taken else "-".join(services)
