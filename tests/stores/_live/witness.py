"""A witness reads each copy of a store's data, with the store's own client or from its files.

It imports nothing from straybit. All that it takes from a run is the log of acknowledged writes.
"""

import hashlib
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from .containers import Container, NoAnswer

_MESSAGE = re.compile(rb"(.{20}):([0-9a-f]{16})", re.DOTALL)
"""A message begins with its value, and the digest of its key follows."""


def digest(value):
    """Return what stands for a value in the log of a trial."""
    return hashlib.sha256(value).hexdigest()[:16]


def pairs_in(output, separator):
    """Return the keys and values of an output with one pair in each line."""
    pairs = (line.partition(separator) for line in output.splitlines())
    return {key.decode(errors="replace"): value for key, _, value in pairs}


def messages_in(files):
    """Return the value of each message in some files, by the digest of its key."""
    return {name.decode(): value for file in files for value, name in _MESSAGE.findall(file)}


def acknowledged_in(history, store=None):
    """Return the digest of each write that a stored history has acknowledged, by its name."""
    owed = {}
    for operation in history["log"]:
        request = operation["request"]
        if operation.get("status", "ok") != "ok" or store not in (None, operation.get("store")):
            continue
        if request["type"] == "put" and request["key"].startswith("sbkey"):
            owed[request["key"]] = request["value"]
        elif request["type"] == "send":
            for key, *_ in operation["messages"]:
                owed[digest(key.encode())] = digest(key.replace("sbkey", "sbdata").encode())
    return owed


@dataclass(frozen=True)
class Testimony:
    """The digests in the copy of each node, and the error of each node that gave none.

    A digest is None if the node has the value, but cannot read it.
    """

    copies: dict[str, dict[str, str | None]]
    errors: dict[str, str] = field(default_factory=dict)
    required_copies: int = 1

    def lost(self, owed):
        """Return the names of the writes that too few nodes can have, or that one has changed."""
        lost = set()
        for name, expected in owed.items():
            shown = [copy[name] for copy in self.copies.values() if name in copy]
            is_changed = bool(set(shown) - {expected, None})
            if is_changed or len(shown) + len(self.errors) < self.required_copies:
                lost.add(name)
        return lost

    def unreadable(self, owed):
        """Return the nodes that gave no answer, or none for some write."""
        partly = {
            node
            for node, copy in self.copies.items()
            if any(name in copy and copy[name] is None for name in owed)
        }
        return partly | self.errors.keys()


@dataclass(frozen=True)
class Witness:
    """`read` returns all of straybit's values in one container by name, or raises NoAnswer.

    Each write must be on `copies` of the nodes, by default on all.
    `store` is its name in the description, if that has several.
    `state` is what each node must have in any case, for a store to which straybit cannot write.
    """

    read: Callable[[Container], Mapping[str, bytes | None]]
    nodes: Sequence[str]
    copies: int | None = None
    store: str | None = None
    state: Mapping[str, bytes] = field(default_factory=dict)

    def owed(self, history):
        """Return the digest of each value that must have survived a trial, by its name."""
        state = {name: digest(value) for name, value in self.state.items()}
        return state | acknowledged_in(history, self.store)

    def testify(self, project, variables=()):
        """Read every node of a compose project. For `variables`, see `Container`."""
        copies, errors = {}, {}
        for node in self.nodes:
            try:
                values = self.read(Container(project, node, dict(variables)))
            except NoAnswer as error:
                errors[node] = str(error)
                continue
            copies[node] = {
                name: None if value is None else digest(value) for name, value in values.items()
            }
        return Testimony(copies, errors, required_copies=self.copies or len(self.nodes))
