"""The module `straybit.traffic` of version 0.1.

In that version, a traffic object stored its answers, and `reread` was called `scan`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Protocol

import msgspec

from straybit import target
from straybit.chaos.checkers.objects import WRONG  # noqa: F401 - this module had it in 0.7
from straybit.compat import model_traffic
from straybit.compat.own_traffic import today  # noqa: F401 - as above
from straybit.targets.reference import traffic as reference_traffic


class Answer(msgspec.Struct, frozen=True):
    """A client's request, its reply (a `straybit.clients.Reply`), and the ledger's verdict."""

    identity: str
    reply: Any
    verdict: str


class Traffic(Protocol):
    """One kind of traffic."""

    def step(self) -> None:
        """Send a little traffic."""

    def answers(self) -> Iterable[Answer]:
        """Return all answers so far."""

    def scan(self) -> Iterable[Answer]:
        """Read again what was written, after the fault was removed."""

    def close(self) -> None:
        """Close connections."""


class _ToOldInterface:
    """Adapts a current traffic object to the interface of 0.1."""

    def __init__(self, traffic: Any) -> None:
        self._traffic = traffic
        self._answers: list[target.Answer] = []

    def step(self) -> None:
        self._answers += self._traffic.step()

    def answers(self) -> tuple[target.Answer, ...]:
        return tuple(self._answers)

    def scan(self) -> tuple[target.Answer, ...]:
        answers = tuple(self._traffic.reread())
        self._answers += answers
        return answers

    def close(self) -> None:
        """Do nothing, because the cluster closes its clients."""


def GossipTraffic(cluster: Any, link: Any) -> _ToOldInterface:  # noqa: N802 - it was a class
    """Return gossip exchanges over `link`."""
    return _ToOldInterface(reference_traffic.GossipTraffic(cluster, link))


def S3Traffic(cluster: Any, balancers: Iterable[str], *, name: str) -> _ToOldInterface:  # noqa: N802 - it was a class
    """Return writes and reads through these balancers."""
    return _ToOldInterface(model_traffic.S3Traffic(cluster, balancers, name=name))


def traffic_for(cluster: Any, link: Any, *, name: str) -> _ToOldInterface:
    """Return traffic that sends messages over `link`."""
    return _ToOldInterface(model_traffic.traffic_for(cluster, link, name=name))
