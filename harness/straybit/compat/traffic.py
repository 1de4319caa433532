"""`straybit.traffic` of 0.1:
traffic that keeps its clients' answers, and reads again with `scan`.
"""

from __future__ import annotations

from collections.abc import Iterable
from importlib import import_module
from typing import Any, Protocol

import msgspec

from straybit import target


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


class _Today:
    """Traffic of 0.1 in today's form."""

    def __init__(self, traffic: Any) -> None:
        self._traffic = traffic
        self._told = 0

    def step(self) -> Iterable[target.Answer]:
        self._traffic.step()
        answers = list(self._traffic.answers()) if hasattr(self._traffic, "answers") else []
        new, self._told = answers[self._told :], len(answers)
        return map(_answer, new)

    def reread(self) -> Iterable[target.Answer]:
        return map(_answer, (self._traffic.scan() or ()) if hasattr(self._traffic, "scan") else ())


def today(traffic: Any) -> Any:
    """Return traffic that has `reread`, or None if there is none."""
    return traffic if traffic is None or hasattr(traffic, "reread") else _Today(traffic)


def _answer(answer: Any) -> target.Answer:
    if isinstance(answer, target.Answer):
        return answer
    wrong: dict[str, str] = import_module(_HOME).WRONG
    return target.Answer(
        request=answer.identity,
        wrong=wrong.get(answer.verdict, ""),
        noticed_by=answer.reply.noticed_by,
        lost=not (answer.reply.status or answer.reply.noticed_by),
    )


_HOME = "straybit.targets.reference.traffic"


class _Earlier:
    """Today's traffic in the form of 0.1."""

    def __init__(self, traffic: Any) -> None:
        self._traffic = traffic
        self._answers: list[target.Answer] = []

    def step(self) -> None:
        self._answers += self._traffic.step()

    def answers(self) -> tuple[target.Answer, ...]:
        return tuple(self._answers)

    def scan(self) -> tuple[target.Answer, ...]:
        self._answers += (found := tuple(self._traffic.reread()))
        return found

    def close(self) -> None:
        """The cluster closes its clients."""


def GossipTraffic(cluster: Any, link: Any) -> _Earlier:  # noqa: N802 - it was a class
    """Return gossip exchanges over `link`."""
    return _Earlier(import_module(_HOME).GossipTraffic(cluster, link))


def S3Traffic(cluster: Any, balancers: Iterable[str], *, name: str) -> _Earlier:  # noqa: N802 - it was a class
    """Return writes and reads through these balancers."""
    return _Earlier(import_module(_HOME).S3Traffic(cluster, balancers, name=name))


def traffic_for(cluster: Any, link: Any, *, name: str) -> _Earlier:
    """Return traffic that sends messages over `link`."""
    return _Earlier(import_module(_HOME).traffic_for(cluster, link, name=name))
