"""Turn the answers of one run of the `traffic` into problems. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable

from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.target import Answer


class FailedCommand(Answer, frozen=True, kw_only=True):
    """The answer of traffic that ran in the container `node`, and failed."""

    node: str


def has_failed(answer: Answer) -> bool:
    """Return whether a request got a wrong answer, or none."""
    return bool(answer.wrong or answer.noticed_by or answer.lost or answer.hung)


def find_failures(answers: Iterable[Answer]) -> list[Problem]:
    """Return a problem for each request that has failed. Its words come from the user's traffic."""
    problems = []
    for answer in filter(has_failed, answers):
        subject = answer.label if answer.error else answer.request
        sentence = f"{subject} {answer.wrong or 'failed'}".strip()
        node = answer.node if isinstance(answer, FailedCommand) else ""
        output = " ".join(filter(None, [answer.request, answer.error, answer.wrong]))
        problems.append(Problem(ProblemKind.FAILED_REQUEST, sentence, node, output=output))
    return problems


def describe_failure(answers: Iterable[Answer]) -> str:
    """Describe the first failure in a traffic run. Return "" if the run passed."""
    return next(map(str, find_failures(answers)), "")
