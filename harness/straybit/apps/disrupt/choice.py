"""Choose the faults that a run tries, from the whole plan.

This module does no I/O.
"""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from straybit.apps.disrupt.errors import DisruptError
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.results import NOT_CHOSEN, OTHER_SHARD, REPRESENTED, Shard, describe_plan
from straybit.apps.disrupt.short_plan import StandIn
from straybit.apps.disrupt.text import describe_call


@dataclass
class Choice:
    """The faults to try, and why each other one is left out."""

    chosen: list[PlannedFault] = field(default_factory=list)
    left_out: dict[PlannedFault, str] = field(default_factory=dict)
    stand_ins: dict[PlannedFault, StandIn] = field(default_factory=dict)

    def leave_out(self, reasons: Mapping[PlannedFault, str]) -> None:
        """Take faults out of those to try."""
        self.left_out |= reasons
        self.chosen = [planned for planned in self.chosen if planned not in reasons]

    def describe_class(self, planned: PlannedFault) -> str:
        """Return which other faults a trial stands for, or an empty string."""
        classes = (one.fault_class for one in self.stand_ins.values() if one.planned == planned)
        counts = Counter(fault_class.members for fault_class in classes)
        return ", ".join(f"{count} more {members}" for members, count in counts.items())


def choose(
    plan: Sequence[PlannedFault],
    stand_ins: Mapping[PlannedFault, StandIn],
    options: DisruptOptions,
    *,
    unplanned: Iterable[PlannedFault] = (),
    baseline_ids: Collection[str] = (),
) -> Choice:
    """Return what the options and a baseline ask for. Raises DisruptError if nothing matches.

    The `unplanned` faults are on calls on which no data depends. They are only tried if named.
    """
    choice = Choice(list(plan))
    if options.repeat or options.only:
        named = _find_named(plan, list(unplanned), options)
        choice.leave_out({planned: NOT_CHOSEN for planned in plan if planned not in named})
        choice.chosen = named
    else:
        choice.chosen += (one for one in unplanned if not one.ids.isdisjoint(baseline_ids))
    if not (options.repeat or options.only or options.tries_all):
        choice.stand_ins = {
            planned: stand_in
            for planned, stand_in in stand_ins.items()
            if stand_in.fault_class.is_proven or planned.ids.isdisjoint(baseline_ids)
        }
        choice.leave_out(dict.fromkeys(choice.stand_ins, REPRESENTED))
    if options.shard is not None:
        others = [planned for planned in choice.chosen if not _is_in(options.shard, planned)]
        choice.leave_out(dict.fromkeys(others, OTHER_SHARD))
    return choice


def _find_named(
    plan: Sequence[PlannedFault], unplanned: Sequence[PlannedFault], options: DisruptOptions
) -> list[PlannedFault]:
    """Return what the options name. Each `--repeat` must match, or a fix would go unchecked."""
    selections = [replace(options, repeat=[id_]) for id_ in options.repeat] or [options]
    named: set[PlannedFault] = set()
    for selection in selections:
        matching = select(plan, selection) or select(unplanned, selection)
        if not matching:
            raise _no_match(plan, selection)
        named.update(matching)
    return [planned for planned in (*plan, *unplanned) if planned in named]


def _is_in(shard: Shard, planned: PlannedFault) -> bool:
    """Decide by the id alone, because the plans of two jobs may differ in a rare message."""
    return zlib.crc32(planned.id.encode()) % shard.total == shard.number - 1


def select(plan: Sequence[PlannedFault], options: DisruptOptions) -> list[PlannedFault]:
    """Return the faults that `--repeat` and `--only` name."""
    chosen = list(plan)
    if options.repeat:
        chosen = [planned for planned in plan if not planned.ids.isdisjoint(options.repeat)]
    if not options.only:
        return chosen
    named: set[PlannedFault] = set()
    for text in options.only:
        # Statements and places only count last, so that an existing selection does not grow.
        named.update(_named_by(text, chosen) or (one for one in chosen if _line_has(one, text)))
    return [planned for planned in chosen if planned in named]


def _no_match(plan: Sequence[PlannedFault], options: DisruptOptions) -> DisruptError:
    if not options.only:
        return DisruptError(f"The test does not cause {options.repeat[0]}. Run without --repeat.")
    example = describe_call(describe_plan(plan[0]))
    return DisruptError(f'No disruption matches --only. Use words of a line like "{example}".')


def _named_by(text: str, plan: Sequence[PlannedFault]) -> list[PlannedFault]:
    """Return the faults whose lines have these words, or else those whose aliases have them.

    Words that named faults of version 0.4 still name only those.
    """
    released = [planned for planned in plan if planned.fault.is_in_0_4]
    if len(released) < len(plan) and (named := _named_by(text, released)):
        return named
    if named := [planned for planned in plan if _has_words(planned, text)]:
        return named
    return [
        planned
        for planned in plan
        if any(_has_words(spelling, text) for spelling in planned.spellings)
    ]


def _has_words(planned: PlannedFault, text: str) -> bool:
    return _line_has(PlannedFault(planned.key, planned.fault, planned.is_last), text)


def _line_has(planned: PlannedFault, text: str) -> bool:
    line = f"{describe_call(describe_plan(planned))} {planned.fault}".lower()
    return all(word in line for word in text.lower().split())
