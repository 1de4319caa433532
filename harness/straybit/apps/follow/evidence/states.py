"""How the output of `state` commands after a flip differs from that after baseline runs.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from straybit.apps.follow.evidence.memory import RunMemory
from straybit.apps.follow.evidence.shapes import amounts_in
from straybit.engine.state.effects import NOW, Effect, Measure
from straybit.engine.state.lines import TIME
from straybit.engine.state.readers.command import changes_in_output
from straybit.engine.state.usual import UsualEffect
from straybit_faults.values.flips import to_decimal

_WORD = re.compile(r"(?<![\w:.-])-?\w+(?![\w:.-])")
"""A word or a whole number that is no part of a time."""


class StateChanges(NamedTuple):
    """The services whose states changed in some way.

    `grown` states have more rows than before the run.
    `overgrown` ones gained more rows than a baseline run adds.
    `unusual` ones differ in something on which all baseline runs agree.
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
        is_unusual = _lacks_usual_text(outputs, before, state)
        if not memory.baseline.is_reset:
            usual = UsualEffect(list(map(_effect, outputs, outputs[1:])))
            is_unusual |= not usual.predicts(_effect(before, state))
            growth = _growth(before, state)
            if growth > 0:
                changes.grown.append(service)
                if growth > _growth(*outputs[-2:]):
                    changes.overgrown.append(service)
        if is_unusual:
            changes.unusual.append(service)

        old_amounts = amounts_in(before) | amounts_in(memory.clean.states[service])
        is_number = to_decimal(right) is not None
        if is_number and amounts_in(state) - old_amounts - memory.known_amounts:
            changes.with_new_amounts.append(service)
    return changes


def _effect(before: str, after: str) -> Effect:
    changes = changes_in_output("", TIME.sub(NOW, before), TIME.sub(NOW, after))
    return Effect(changes, tokens=(), sent={})


def _growth(before: str, after: str) -> int:
    """Count the new rows. One line of JSON may hold many, and one row may span more lines."""
    effect = _effect(before, after)
    rows = sum(effect[quantity] for quantity in effect if quantity.measure is Measure.ROWS)
    return max(int(rows), len(_lines(after)) - len(_lines(before)))


def _lacks_usual_text(outputs: Sequence[str], before: str, after: str) -> bool:
    """Look where columns cannot: a flip may hit one word of a generated cell, or an old row."""
    words = set.intersection(*map(_added_words, outputs, outputs[1:]))
    lines = set(_lines(before)).intersection(*map(_lines, outputs))
    return bool(words - _added_words(before, after) or lines - set(_lines(after)))


def _lines(state: str) -> list[str]:
    return list(filter(None, state.split("\n")))


def _added_words(before: str, after: str) -> set[str]:
    added = Counter(_lines(after)) - Counter(_lines(before))
    return {word for line in added for word in _WORD.findall(line)}
