"""How the output of `state` commands after a flip differs from that after baseline runs.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple

from straybit.follow.evidence.memory import RunMemory
from straybit.follow.evidence.shapes import amounts_in
from straybit_faults.values.flips import to_decimal

_WORD = re.compile(r"(?<![\w:.-])-?\w+(?![\w:.-])")
"""A word or a whole number that is no part of a time."""


class StateChanges(NamedTuple):
    """The services whose states changed in some way.

    `grown` states have more lines than before the run.
    `overgrown` ones gained more lines than a baseline run adds.
    `unusual` ones lack a word that each baseline run added, or a line that all of them had.
    """

    grown: list[str]
    overgrown: list[str]
    unusual: list[str]
    with_new_amounts: list[str]


def compare_states(memory: RunMemory, states: Mapping[str, str], right: str) -> StateChanges:
    """Compare the states after a run. Call this before the memory learns of that run."""
    changes = StateChanges([], [], [], [])
    for service, state in states.items():
        before = memory.states[service]
        outputs = [run.states[service] for run in memory.baseline.observations]
        growth = _growth(before, state)
        if not memory.baseline.is_reset and growth > 0:
            changes.grown.append(service)
            if growth > _growth(*outputs[-2:]):
                changes.overgrown.append(service)

        usual_words = set.intersection(*map(_added_words, outputs, outputs[1:]))
        usual_lines = set(_lines(before)).intersection(*map(_lines, outputs))
        if usual_words - _added_words(before, state) or usual_lines - set(_lines(state)):
            changes.unusual.append(service)

        old_amounts = amounts_in(before) | amounts_in(memory.clean.states[service])
        is_number = to_decimal(right) is not None
        if is_number and amounts_in(state) - old_amounts - memory.known_amounts:
            changes.with_new_amounts.append(service)
    return changes


def _growth(before: str, after: str) -> int:
    return len(_lines(after)) - len(_lines(before))


def _lines(state: str) -> list[str]:
    return list(filter(None, state.split("\n")))


def _added_words(before: str, after: str) -> set[str]:
    added = Counter(_lines(after)) - Counter(_lines(before))
    return {word for line in added for word in _WORD.findall(line)}
