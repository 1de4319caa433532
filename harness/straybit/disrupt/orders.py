"""What the test asked for in a run, and what it was promised.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from enum import Enum, auto

from straybit.capture.replies import refusal_in
from straybit.disrupt.effects import OrderData
from straybit.disrupt.steps import OrderStep
from straybit.targets.compose.traffic import TEST

Answers = Counter[tuple[str, str]]
"""Counts the test's writes that were answered with success, by name and status."""

_LOGIN = re.compile(r"log_?in|sign_?in|token|session|oauth|/auth", re.IGNORECASE)


class Promise(Enum):
    """How many of the test's writes were answered as they are without a fault."""

    NONE = auto()
    SOME = auto()
    ALL = auto()


def writes_of_test(calls: Iterable[OrderStep]) -> list[OrderStep]:
    """Return the test's requests that change something.

    Logins, and calls that look like reads, only count if there are no others.
    """
    writes = [call for call in calls if call.key.caller == TEST and call.requests and call.is_write]
    writes = [call for call in writes if not is_login(call)] or writes
    return [call for call in writes if call.is_likely_write] or writes


def is_login(call: OrderStep) -> bool:
    """Return whether the name of a call says that it is about a session."""
    return _LOGIN.search(call.key.name) is not None


def writes_other_table(call: OrderStep, state_commands: str) -> bool:
    """Return whether a call is about a table that no `state` command names."""
    if not call.requests or not call.requests[0].protocol.has_tables:
        return False
    table = re.findall(r"\w+", call.key.after or call.key.name)[-1:]
    return not set(table) <= set(re.findall(r"\w+", state_commands))


def until_done(calls: Sequence[OrderStep], state_commands: str) -> Sequence[OrderStep]:
    """Return the calls of a baseline run without those that only clean up, such as a logout.

    If the application runs inside the test's command, its order is placed once a job is delivered.
    """
    inner_writes = [
        index
        for index, call in enumerate(calls)
        if call.key.caller != TEST
        and call.is_likely_write
        and not writes_other_table(call, state_commands)
    ]
    deliveries = (index for index, call in enumerate(calls) if call.key.is_delivery)
    return calls[: inner_writes[-1] if inner_writes else next(deliveries, len(calls))]


def data_of(calls: Iterable[OrderStep]) -> OrderData:
    """Return the values that the test sent in its writes."""
    data: dict[str, str] = {}
    for call in writes_of_test(calls):
        for leaf in (leaf for request in call.requests for leaf in request.leaves):
            if not leaf.field.startswith("header."):
                data.setdefault(f"{call.key.name} {leaf.path}", leaf.text)
    return data


def answers_in(calls: Iterable[OrderStep]) -> Answers:
    """Count the successful answers to the test's writes."""
    answers: Answers = Counter()
    for call in writes_of_test(calls):
        if call.replies and not any(map(refusal_in, call.replies)):
            reply = call.replies[-1]
            answers[call.key.name, reply.protocol.http_status(reply)] += 1
    return answers


def promise_in(calls: Sequence[OrderStep], usual: Answers, *, has_passed: bool) -> Promise:
    """Return what the test was promised. `calls` must lack those whose reply it did not get."""
    answers = answers_in(calls) & usual
    if has_passed or (usual and answers == usual):
        return Promise.ALL
    return Promise.SOME if answers else Promise.NONE
