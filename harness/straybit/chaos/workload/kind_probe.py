"""A probe of whether a kind of operation works on those nodes of a store that must take it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import KW_ONLY, dataclass
from functools import partial

from straybit.chaos.history.problems import Problem, ProblemKind, sentences
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S
from straybit.target import Time

POLL_INTERVAL_S = 0.02


@dataclass(frozen=True)
class Attempt:
    """The result of trying one request through `node`. `error` is empty if it has worked."""

    node: str
    error: str = ""


Send = Callable[[Sequence[str]], Iterable[Attempt]]
"""A function that tries an operation through the given nodes, and returns the attempts.

It may return the attempts of the background traffic instead, and send nothing.
"""


@dataclass(frozen=True)
class Duty:
    """A requirement that a kind of request, such as a write, works on a store.

    It must work through at least one of `nodes`, and through each of the `required` ones.
    """

    kind: Kind
    nodes: Sequence[str]
    send: Send
    _: KW_ONLY
    required: Sequence[str] = ()
    max_failures: int = 1
    """After how many failed attempts through each node the probe gives up."""
    noun: str = ""
    """The name of the operation in error messages, if its kind is not specific enough."""
    store: str = ""


class KindProbe:
    """A probe that repeats one kind of request to a store until it works or fails too often."""

    def __init__(self, duty: Duty, clock: Time) -> None:
        self._duty = duty
        self._attempts: list[Attempt] = []
        clock.wait_until(self._is_decided, OPERATION_TIMEOUT_S, every_s=POLL_INTERVAL_S)

    @property
    def accepting(self) -> list[str]:
        """The nodes that have accepted this probe's test request, such as a write."""
        nodes = {attempt.node for attempt in self._attempts if not attempt.error}
        return [node for node in self._duty.nodes if node in nodes]

    @property
    def problems(self) -> list[Problem]:
        """The problems found by probing whether a store accepts a kind of request, such as writes.

        If no node accepts it, there is one problem for the whole store.
        Otherwise, there is one for each node that must accept it and does not.
        """
        kind = self._duty.noun or self._duty.kind
        is_write = kind in (Kind.ADD, Kind.PUT, Kind.SEND)
        failure = partial(Problem, ProblemKind.FAILED_REQUEST, store=self._duty.store)
        if not self._duty.nodes:
            return [Problem(ProblemKind.DOWN, "all nodes are down", store=self._duty.store)]
        if not self.accepting:
            sentence = "no write is acknowledged" if is_write else f"{kind} no longer works"
            return [failure(": ".join([sentence, *(one.error for one in self._attempts[-1:])]))]
        errors = {attempt.node: attempt.error for attempt in self._attempts}
        refused = "writes" if is_write else kind
        return [
            failure(f"{node} no longer takes {refused}: {errors.get(node, 'no answer')}", node)
            for node in self._awaited()
        ]

    def _awaited(self) -> list[str]:
        accepting = self.accepting
        wanted = self._duty.required if accepting else self._duty.nodes
        return [node for node in wanted if node not in accepting]

    def _is_decided(self) -> bool:
        self._attempts += self._duty.send(self._awaited())
        counts = Counter(attempt.node for attempt in self._attempts)
        failures = [counts[node] for node in self._awaited()]
        return all(failures) and sum(failures) >= self._duty.max_failures * len(failures)


def find_unmet(duties: Iterable[Duty], clock: Time) -> list[Problem]:
    """Probe each kind of request that must work; return the problems of the first that fails.

    It stops there, since the later kinds may depend on that one.
    """
    for duty in duties:
        if problems := KindProbe(duty, clock).problems:
            return problems
    return []


def describe_unmet(duties: Iterable[Duty], clock: Time) -> tuple[str, ...]:
    """Probe each kind of request that must work, and describe why the first failing one fails."""
    return sentences(find_unmet(duties, clock))
