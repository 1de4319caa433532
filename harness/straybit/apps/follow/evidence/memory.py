"""What the runs so far have shown, against which a run with a flip is compared.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from decimal import Decimal

from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.shapes import traits_of
from straybit.apps.follow.evidence.signs import Sign, count_signs
from straybit.apps.follow.evidence.sums import RunningSums
from straybit.apps.follow.model import RunObservation
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.value import carries, count_in_text, value_in_run
from straybit.chaos.errors import TargetError
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.state.lines import BaselineLines
from straybit_faults.values.flips import to_decimal
from straybit_faults.values.places import CENTS

MIN_LATER_RUNS = 2
"""A sign that baseline runs lack is routine once this many later runs without a flip have it.

A single one may only have read a log line late.
"""


class RunMemory:
    """The runs of the test in which `value` is followed. Begins with the baseline runs."""

    def __init__(self, baseline: Baseline, value: str) -> None:
        self.baseline = baseline
        self._value = value
        self.clean = baseline.observations[-1]
        """The latest run that passed without a flip. It shows what earlier flips left behind."""
        self.states = self.clean.states
        """The states after the latest run."""
        self.latest: dict[MessageKind, tuple[CapturedMessage, ...]] = {}
        """For each kind of message, the messages of the latest run that had it."""
        self.usual_signs: Counter[Sign] = Counter()
        """The highest count of each sign in a baseline run."""
        self._later_signs: Counter[Sign] = Counter()
        self._constant_states = _constant_states(baseline)
        self.known_amounts: set[Decimal] = set()
        """What the value has been in any run, rightly or after a flip."""
        traits = [traits_of(run.messages) for run in baseline.runs]
        self.allowed_traits = traits_of(baseline.idle).union(*traits)
        """The traits that any run without a flip had."""
        self.required_traits = set.intersection(*traits[1:])
        """The traits that all of them had, except perhaps the first."""
        self.sums = RunningSums()
        for run in baseline.observations:
            self.usual_signs |= self._signs_in(run)
            self.sums.learn(run, self._value_in(run))
            self.add(run)

    def add(self, run: RunObservation) -> None:
        """Remember a run, with or without a flip."""
        self.states = run.states
        self.sums.add(run)
        self.learn_amount(self._value_in(run))
        self.latest |= dict.fromkeys(map(kind_of, run.messages), run.messages)

    def learn_amount(self, text: str) -> None:
        """Remember a right or wrong value, if it is a number, also in cents."""
        if (amount := to_decimal(text)) is not None:
            self.known_amounts |= {abs(amount) * scale for scale in (1, CENTS, 1 / Decimal(CENTS))}

    def add_clean(self, run: RunObservation) -> None:
        """Remember a run that passed without a flip."""
        self.sums.learn(run, self._value_in(run))
        self.add(run)
        self.clean = run
        traits = traits_of(run.messages)
        self.allowed_traits |= traits
        self.required_traits &= traits
        self._later_signs.update((self._signs_in(run) - self.usual_signs).keys())

    def comes_without_flip(self, sign: Sign) -> bool:
        """Return whether runs without a flip have begun to show a sign, too."""
        return self._later_signs[sign] >= MIN_LATER_RUNS

    def is_left_over(self, wrong: str) -> bool:
        """Return whether a wrong value is already in the traffic or in a state."""
        if any(count_in_text(wrong, state) for state in self.clean.states.values()):
            return True
        return any(carries(message, wrong) for message in self.clean.messages)

    def changed_states(self, run: RunObservation) -> dict[str, bytes]:
        """Return the new lines in states that are the same after all baseline runs."""
        changes = {}
        for service, lines in self._constant_states.items():
            old = lines.lines + lines.count(self.clean.states[service])
            if new := lines.count(run.states[service]).keys() - old.keys():
                changes[service] = "\n".join(sorted(new)).encode()
        return changes

    def _signs_in(self, run: RunObservation) -> Counter[Sign]:
        return Counter(count_signs(run, self._value_in(run)).counts)

    def _value_in(self, run: RunObservation) -> str:
        return value_in_run(self._value, run.messages) or ""


def _constant_states(baseline: Baseline) -> Mapping[str, BaselineLines]:
    before, after = (run.states for run in baseline.observations[-2:])
    constant = {}
    for service, state in after.items():
        with suppress(TargetError):  # a state that grows is only searched for the value
            constant[service] = BaselineLines(before[service], state, is_reset=baseline.is_reset)
    return constant
