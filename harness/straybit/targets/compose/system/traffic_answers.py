"""Turn the answers of one run of the `traffic` into problems. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable

from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.target import Answer


class FailedCommand(Answer, frozen=True, kw_only=True):
    """The result of a user's `traffic` command that has failed in the container `node`."""

    node: str


def has_failed(answer: Answer) -> bool:
    """Return whether a request of the user's `traffic` got a wrong reply, an error, or no reply."""
    return bool(answer.wrong or answer.noticed_by or answer.lost or answer.hung)


def find_failures(answers: Iterable[Answer]) -> list[Problem]:
    """Return a problem for each failed request in a run of the user's traffic.

    Its text comes from that traffic's own output.
    """
    problems = []
    for answer in filter(has_failed, answers):
        subject = answer.label if answer.error else answer.request
        sentence = f"{subject} {answer.wrong or 'failed'}".strip()
        node = answer.node if isinstance(answer, FailedCommand) else ""
        output = " ".join(filter(None, [answer.request, answer.error, answer.wrong]))
        problems.append(Problem(ProblemKind.FAILED_REQUEST, sentence, node, output=output))
    return problems


def describe_failure(answers: Iterable[Answer]) -> str:
    """Describe the first failure in a run of the user's traffic, or return "" if it passed."""
    return next(map(str, find_failures(answers)), "")
