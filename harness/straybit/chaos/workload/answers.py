"""Turn an S3 reply and the ledger's verdict on it into the answer that a trial judges."""

from __future__ import annotations

from collections.abc import Callable

from straybit.chaos.workload.s3_clients import Reply
from straybit.target import Answer

WRONG = {
    "wrong": "was answered with other bytes than were written",
    "lost": "was answered as if it were not there",
}
"""Descriptions of wrong answers that a client accepted, by the ledger's verdict."""
MIN_READS = 30
"""How many reads to spend on a few objects, in case a balancer picks its servers at random."""


def as_answer(
    request: str,
    reply: Reply,
    verdict: str = "",
    *,
    link: str = "",
    is_unserved: bool = False,
    ignores_error: bool = False,
) -> Answer:
    """Return the answer to a request. Only a read has a `verdict`, which also covers a 404.

    Any other error of the server counts as noticed, unless the caller `ignores_error`.
    With `is_unserved`, it counts as no answer instead.
    """
    is_explained = ignores_error or is_unserved or (reply.status == 404 and verdict)
    return Answer(
        request=request,
        wrong=WRONG.get(verdict, ""),
        noticed_by=reply.noticed_by if is_explained else reply.refusal,
        lost=reply.is_lost or is_unserved,
        link=link,
    )


def reads_per_object(server_count: int, object_count: int) -> int:
    """Return how often to read each of some objects, in order to meet every server."""
    return max(server_count, MIN_READS // object_count) if server_count > 1 else 1


def first_failure(read: Callable[[], Answer], count: int) -> Answer:
    """Read `count` times in a row. Return the first damage, or else an unanswered read, if any."""
    answers: list[Answer] = []
    for _ in range(count):
        answer = read()
        if answer.wrong or answer.noticed_by:
            return answer
        answers.append(answer)
        if sum(earlier.lost for earlier in answers) > 1:  # each may have waited for its timeout
            break
    return max(answers, key=lambda answer: answer.lost)
