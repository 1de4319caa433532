"""What a probe has found wrong. Checkers read the fields; the sentence is only for people."""

from __future__ import annotations

from collections.abc import Iterable
from enum import StrEnum

import msgspec


class ProblemKind(StrEnum):
    """The kind of problem that a probe has found, such as a node that is down."""

    DOWN = "down"
    """A node is not running, or does not listen."""
    UNHEALTHY = "unhealthy"
    """A node fails its check of health."""
    FAILED_REQUEST = "failed request"
    UNSUBSCRIBED = "unsubscribed"
    """A service's requests to a store succeed, but it lacks its subscription there."""
    UNREADABLE = "unreadable"
    """Some data or state could not be read."""
    BEHIND = "behind"
    """Data is missing that may still arrive."""
    WRONG_STATE = "wrong state"
    REPORTED = "reported"
    """A user's function has returned this line, and nothing else is known."""
    UNRECORDED = "unrecorded"
    """The problem comes from a history of version 0.9 or earlier, which had no kinds."""


class Problem(msgspec.Struct, frozen=True, omit_defaults=True):
    """One problem that a probe has found in the system under test.

    The `sentence` is only for people: rewording it changes no verdict.
    """

    kind: ProblemKind
    sentence: str
    node: str = ""
    """The node at which the problem showed; empty if that is not known."""
    store: str = ""
    """The workload's store that the problem is about."""
    peers: tuple[str, ...] = ()
    """Other nodes that the problem is about, such as one that `node` marked as failed."""
    output: str = ""
    """The part of the sentence that a user's command or function printed.

    Only this is searched for names.
    """

    def __str__(self) -> str:
        return self.sentence

    @property
    def nodes(self) -> tuple[str, ...]:
        """All nodes that a probe's problem is known to be about."""
        return (self.node, *self.peers) if self.node else self.peers

    @classmethod
    def down(cls, node: str, status: str) -> Problem:
        """Return a problem saying that a node is down, with a status such as `is paused`."""
        return cls(ProblemKind.DOWN, f"{node} {status}", node)

    @classmethod
    def behind(cls, node: str, *peers: str) -> Problem:
        """Return a problem saying that the given nodes have not caught up with the data."""
        sentence = f"{', '.join([node, *peers])} had not caught up"
        return cls(ProblemKind.BEHIND, sentence, node, peers=peers)

    @classmethod
    def unreadable(cls, node: str, error: str) -> Problem:
        """Return a problem saying that a node's data could not be read."""
        return cls(ProblemKind.UNREADABLE, f"{node} cannot be read: {error}", node)


def reported(lines: Iterable[object]) -> list[Problem]:
    """Convert the lines with which a user's own probe reports failures into `Problem` objects."""
    return [Problem(ProblemKind.REPORTED, line, output=line) for line in map(str, lines)]


def sentences(problems: Iterable[Problem]) -> tuple[str, ...]:
    """Return the sentence that describes each of a probe's problems to the user."""
    return tuple(problem.sentence for problem in problems)


def short_name(node: str) -> str:
    """Return a node's name without the suffix `#1`: a service's first container has both names."""
    return node.removesuffix("#1")
