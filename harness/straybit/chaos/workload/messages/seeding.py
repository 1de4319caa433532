"""Show that a topic works before any fault, and find out which nodes keep it."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Iterator

from straybit.chaos.history.operations import TrialStage
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.messages.topic import LogReading, NoCopyError, Topic
from straybit.chaos.workload.messages.traffic import Consumers
from straybit.chaos.workload.protocol import NotReadyError
from straybit.chaos.workload.recorder import describe_error

SEED_MESSAGES = 6
JOIN_FACTOR = 3
"""The factor by which the first delivery may take longer than other steps.

A new consumer group must elect its leader first.
"""


def seed(topic: Topic, consumers: Consumers, timeout_s: float) -> None:
    """Create a topic, and check that some messages reach each replica and the consumers.

    The consumers keep running. Raises NotReadyError if the check fails.
    """
    if not topic.layout.writers:
        raise NotReadyError("all nodes are down")
    nodes = itertools.cycle(topic.layout.writers)
    _require(topic, lambda: _create(topic, next(nodes)), timeout_s)
    consumers.start()
    send_first_messages(topic, timeout_s)
    if not topic.layout.is_queue:
        _require(topic, lambda: _find_copies(topic), timeout_s)
    _require(topic, lambda: _find_undelivered(topic, consumers), JOIN_FACTOR * timeout_s)
    fill_reserve(topic, consumers)


def send_first_messages(topic: Topic, timeout_s: float) -> None:
    """Send messages through all of a broker's nodes until a few are acknowledged.

    Raises NotReadyError if that takes too long.
    """
    enough = len(topic.acknowledged) + SEED_MESSAGES

    def send() -> Iterator[str]:
        while len(topic.acknowledged) < enough:
            attempts = topic.write_through(topic.layout.writers, TrialStage.BASELINE)
            if all(attempt.error for attempt in attempts):
                errors = dict.fromkeys(attempt.error for attempt in attempts)
                yield f"no message is acknowledged: {'; '.join(errors)}"
                return

    _require(topic, send, timeout_s)


def fill_reserve(topic: Topic, consumers: Consumers) -> None:
    """Fill a queue with messages that stay unconsumed, so that a fault could lose some."""
    consumers.is_draining = False
    lacking = consumers.reserve - len(topic.ledger.awaited)
    for node in sorted(topic.accepting)[:1] if lacking > 0 else ():
        topic.write(node, TrialStage.BASELINE, count=lacking)


def _require(topic: Topic, find_problems: Callable[[], Iterable[str]], timeout_s: float) -> None:
    if problems := await_no_problems(find_problems, topic.clock, timeout_s):
        store = topic.store
        advice = store.advice.get(Kind.RECEIVE, "")
        raise NotReadyError(store.explain(store.path, problems[0], advice=advice))


def _create(topic: Topic, node: str) -> Iterator[str]:
    try:
        topic.create(node)
    except Exception as error:
        yield f"{node} cannot create a topic: {describe_error(error)}"


def _find_copies(topic: Topic) -> list[str]:
    """Find out, before a fault, which broker nodes keep a replica of the test's topic.

    Return a line for each such node that cannot be read or lacks messages, or one if none exists.
    A node is left out only if it says that it keeps no replica.
    """
    layout = topic.layout
    readings = [LogReading(node, TrialStage.BASELINE) for node in layout.readers]
    errors = topic.read_each(readings)
    keepers = [one for one in readings if not isinstance(errors.get(one.node), NoCopyError)]
    problems = [] if keepers else ["no node has a replica of the topic"]
    for reading in keepers:
        if error := errors.get(reading.node):
            problems.append(f"{reading.node} cannot be read: {describe_error(error)}")
        elif not reading.keys.issuperset(topic.acknowledged):
            problems.append(f"a read through {reading.node} lacks acknowledged messages")
    if not problems:
        layout.readers = layout.replicas = tuple(reading.node for reading in keepers)
    return problems


def _find_undelivered(topic: Topic, consumers: Consumers) -> Iterator[str]:
    if count := len(topic.ledger.awaited):
        problem = f"the consumers lack {count} of {len(topic.acknowledged)} acknowledged messages"
        if consumers.last_error:
            problem += f": {describe_error(consumers.last_error)}"
        elif stray := next(iter(topic.findings().strays), ""):
            problem += f", and got {stray}, which nobody sent"
        yield problem
