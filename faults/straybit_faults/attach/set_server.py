"""Toxics that act on several links as one.

A link only exists from its first connection on. So the hub keeps each toxic of a set,
and also adds it to the links that join the set later.
All copies count messages together, so a single flip happens once.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

import msgspec

from straybit_faults.attach.link import AttachedLink
from straybit_faults.attach.link_set import COPY_SEPARATOR, LinkSet
from straybit_faults.proxy.bodies import DIRECTIONS, ToxicBody
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.loop import Loop
from straybit_faults.proxy.server import Server
from straybit_faults.toxics import TOXICS, Content
from straybit_faults.toxics.attributes import read_attributes
from straybit_faults.wire import Direction


class LinkSetServer(Server):
    """The hub's proxies. Must only be used in the data thread."""

    def __init__(self, loop: Loop) -> None:
        super().__init__(loop)
        self.protocols["tcp"] = AttachedLink
        self._copies: dict[tuple[LinkSet, str], list[tuple[Direction, ToxicBody]]] = {}
        """For each set and toxic, the direction that was asked for, and each possible copy."""
        self._count = 0

    def add_to_set(self, links: LinkSet, toxic: ToxicBody) -> None:
        """Add a toxic to all links of a set. Raises ValueError and ApiError."""
        if toxic.type not in TOXICS or toxic.stream not in DIRECTIONS:
            raise ValueError(f"invalid toxic type or stream: {toxic.type}, {toxic.stream}")
        if (links, toxic.name) in self._copies:
            raise ValueError("toxic already exists")
        self._count += 1
        direction = DIRECTIONS[toxic.stream]
        copies = _make_copies(links, toxic, f"{toxic.name}{COPY_SEPARATOR}{self._count}")
        self._copies[links, toxic.name] = [(direction, copy) for copy in copies]
        try:
            self.fill_sets()
        except ApiError:
            self.remove_from_set(links, toxic.name)
            raise

    def remove_from_set(self, links: LinkSet, name: str) -> None:
        """Remove all copies of a toxic."""
        for _, copy in self._copies.pop((links, name), ()):
            for link in self._links():
                with suppress(ApiError):  # the link is not in the set
                    self.remove_toxic(link.name, copy.name)
                link.sets.pop(copy.name, None)

    def fill_sets(self) -> None:
        """Add the copies that are missing, because a link is new or has got its port."""
        for (links, _), copies in self._copies.items():
            for direction, copy in copies:
                for link in self._links():
                    directions = links.directions(link.name, link.target[1], direction)
                    if DIRECTIONS[copy.stream] in directions and copy.name not in link.armed:
                        link.sets[copy.name] = links
                        self.add_toxic(link.name, copy)

    def reset(self) -> None:
        """See Server."""
        for links, name in list(self._copies):
            self.remove_from_set(links, name)
        super().reset()

    def _links(self) -> Iterator[AttachedLink]:
        return (link for link in self.proxies.values() if isinstance(link, AttachedLink))


def _make_copies(links: LinkSet, toxic: ToxicBody, name: str) -> list[ToxicBody]:
    """Return a copy for each direction in which the toxic can act. Raises ValueError for none."""
    attributes = toxic.attributes
    is_counted = links.by_role or "offset" not in attributes  # a group refuses an offset
    if issubclass(TOXICS[toxic.type], Content) and is_counted:
        attributes = {"group": name, **attributes}
    copies = []
    errors = {}
    for stream in DIRECTIONS if links.by_role else [toxic.stream]:
        try:
            read_attributes(toxic.type, attributes, DIRECTIONS[stream])
        except ValueError as error:
            errors[stream] = error
            continue
        changes = {"name": f"{name}/{stream}", "stream": stream, "attributes": attributes}
        copies.append(msgspec.structs.replace(toxic, **changes))
    if not copies:
        raise errors[toxic.stream]
    return copies
