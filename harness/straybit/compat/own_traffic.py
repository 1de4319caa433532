"""A user's own traffic for version 0.1, which stored its answers, and called `reread` `scan`."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from straybit import target
from straybit.chaos.checkers.objects import WRONG


class _FromOldInterface:
    """Adapts a traffic object written for 0.1 to the current interface."""

    def __init__(self, traffic: Any) -> None:
        self._traffic = traffic
        self._reported_count = 0

    def step(self) -> Iterable[target.Answer]:
        self._traffic.step()
        answers = list(self._traffic.answers()) if hasattr(self._traffic, "answers") else []
        new_answers = answers[self._reported_count :]
        self._reported_count = len(answers)
        return map(_convert_answer, new_answers)

    def reread(self) -> Iterable[target.Answer]:
        if not hasattr(self._traffic, "scan"):
            return ()
        return map(_convert_answer, self._traffic.scan() or ())


def today(traffic: Any) -> Any:
    """Return `traffic` with the current interface. None is returned unchanged."""
    if traffic is None or hasattr(traffic, "reread"):
        return traffic
    return _FromOldInterface(traffic)


def _convert_answer(answer: Any) -> target.Answer:
    if isinstance(answer, target.Answer):
        return answer
    return target.Answer(
        request=answer.identity,
        wrong=WRONG.get(answer.verdict, ""),
        noticed_by=answer.reply.noticed_by,
        lost=not (answer.reply.status or answer.reply.noticed_by),
    )
