"""Running sums: numbers that each run of the test changes in proportion to the value.

A balance or a stock differs in every run, as an id does. Only its step shows what was added to it.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from decimal import Decimal

from straybit.apps.follow.model import RunObservation
from straybit.apps.follow.route.kinds import kind_of
from straybit.engine.capture.messages import is_setup
from straybit_faults.values.flips import to_decimal

MIN_STEPS = 2
"""Number of runs without a flip in which a number must have taken the same step."""
TOLERANCE = Decimal("0.02")
"""The share by which two steps may differ because they were rounded."""

_NUMBER = re.compile(r"(?<![\w.:-])-?\d+(?:\.\d+)?(?![\w.:-])")


class RunningSums:
    """Learns the usual step of each number in messages and states, from consecutive runs."""

    def __init__(self) -> None:
        self._latest: dict[str, Decimal] = {}
        self._ratios: dict[str, list[Decimal]] = defaultdict(list)

    def learn(self, run: RunObservation, value: str) -> None:
        """Remember the steps in a run without a flip. Call this before `add`."""
        for name, ratio in self._ratios_in(run, value):
            self._ratios[name].append(ratio)

    def add(self, run: RunObservation) -> None:
        """Remember where the numbers stand after a run, with or without a flip."""
        self._latest |= _numbers_in(run)

    def is_sum(self, name: str) -> bool:
        """Return whether a number has grown in proportion to the value in each clean run."""
        ratios = self._ratios[name]
        if len(ratios) < MIN_STEPS or not ratios[0]:
            return False
        return all(_is_close(ratio, ratios[0]) for ratio in ratios)

    def unusual_steps(self, run: RunObservation, value: str) -> dict[str, Decimal]:
        """Return the sums that a run changed, but not by what the right `value` adds to them."""
        steps = {}
        for name, ratio in self._ratios_in(run, value):
            if ratio and self.is_sum(name) and not _is_close(ratio, self._ratios[name][0]):
                steps[name] = ratio
        return steps

    def _ratios_in(self, run: RunObservation, value: str) -> Iterator[tuple[str, Decimal]]:
        """Yield the step of each number since the previous run, divided by the value."""
        amount = to_decimal(value)
        if not amount:
            return
        for name, number in _numbers_in(run).items():
            if name in self._latest:
                step = number - self._latest[name]
                # A number that goes up by one counts runs, whatever their value is.
                if abs(step) != 1:
                    yield name, step / amount


def _is_close(one: Decimal, other: Decimal) -> bool:
    return abs(one - other) <= abs(other) * TOLERANCE


def _numbers_in(run: RunObservation) -> dict[str, Decimal]:
    """Return the last number in each place of a run, by the name with which a report quotes it."""
    numbers = {}
    for message in run.messages:
        for leaf in () if is_setup(message) else message.leaves:
            if leaf.type != "time" and (number := to_decimal(leaf.text)) is not None:
                numbers[f"{leaf.path} in {kind_of(message).identity}"] = number
    for service, state in run.states.items():
        lines_by_shape = defaultdict(list)
        for line in state.splitlines():
            lines_by_shape[_NUMBER.sub("#", line)].append(line)
        for shape, lines in lines_by_shape.items():
            if len(lines) > 1:  # the rows of a table that grows
                continue
            for position, text in enumerate(_NUMBER.findall(lines[0]), start=1):
                name = f'number {position} of "{shape}" in the state of {service}'
                numbers[name] = Decimal(text)
    return numbers
