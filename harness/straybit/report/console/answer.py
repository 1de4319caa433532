"""The short answer of a run, as the terminal prints it. No I/O."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator
from typing import NamedTuple

from straybit.quoting import gate
from straybit.report.suite.answer import Answer


class AnswerLine(NamedTuple):
    """A heading is printed in bold."""

    text: str
    is_heading: bool = False


def render_answer(answer: Answer, *, width: int | None) -> Iterator[AnswerLine]:
    """Yield its lines. Without a `width`, none is wrapped."""

    def wrap(text: str, first: str) -> Iterator[AnswerLine]:
        line = gate.quote(text)
        is_setting = line.startswith(" ")  # it must stay as it is, to be pasted
        if width is None or is_setting:
            yield AnswerLine(first + line)
            return
        wrapper = textwrap.TextWrapper(
            width, first, " " * len(first), break_long_words=False, break_on_hyphens=False
        )
        yield from map(AnswerLine, wrapper.wrap(line))

    if answer.problems or answer.instructions or answer.sections:
        yield AnswerLine("")
    if answer.problems:
        yield AnswerLine(f"{answer.title}:", is_heading=True)
    for number, problem in enumerate(answer.problems, 1):
        yield from wrap(problem.sentence, f"  {number}. ")
        for detail in problem.details:
            yield from wrap(detail, " " * len(f"  {number}. "))
    if answer.omitted:
        yield AnswerLine(f"  {answer.omitted}")
    for section in (*answer.instructions, *answer.sections):
        yield AnswerLine(f"{section.title}:", is_heading=True)
        for line in section.lines:
            yield from wrap(line, "  ")
