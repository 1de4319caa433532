"""Write the round of a storm as a test. This module does no I/O."""

from __future__ import annotations

import textwrap
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from straybit.chaos.faults.plan import Step
from straybit.exports import MODULE_OF
from straybit_faults.flip import Flip

REPETITIONS = 10
QUICK_REPETITIONS = 100
"""How often a written test repeats a quick kill, which has to hit a rare moment."""

_TEST = """\
{imports}


def test_round_{number}(cluster):
{plan}
    storm = Storm(plan=plan, rounds={rounds}, recover_within_s={budget_s:g})
    with cluster.trial(storm{options}) as trial:
{body}
    trial.expect_recovered()
"""
_FIXED_PLAN = """\
plan = [
{steps}
]"""
_PLAN_WITH_LEADER = """\
def plan():
    leader = cluster.leader({store})
    nodes = sorted({nodes!r}, key=lambda node: node != leader)
    return [  # nodes[0] is the leader
{steps}
    ]
"""


@dataclass(frozen=True)
class PlanSource:
    """The faults of one storm round, as input for generating a test that repeats the round.

    If `leader_among` has nodes, the faults refer to them by position, with the leader first.
    """

    steps: Sequence[Step]
    leader_among: Sequence[str] = ()
    store: str | None = None
    """The store name to pass to `cluster.leader`."""


class _Expression(str):
    """A string that `repr` prints without quotes, for use in generated source code."""

    __slots__ = ()
    __repr__ = str.__str__


def positions_as_source(count: int) -> list[str]:
    """Return placeholders for nodes that generated code shows as `nodes[0]`, `nodes[1]`, etc."""
    return [_Expression(f"nodes[{position}]") for position in range(count)]


def write_test(
    plan: PlanSource,
    number: int,
    *,
    budget_s: float,
    expectations: Collection[str],
    options: str,
    repetitions: int = REPETITIONS,
) -> str:
    """Return the source of a test module that repeats one round of a storm.

    `expectations` are method calls on the trial, and `options` are arguments of the trial.
    """
    steps = "\n".join(f"{_write_step(step)}," for step in plan.steps)
    definition = _FIXED_PLAN.format(steps=_indent(steps, 1))
    if plan.leader_among:
        store = "" if plan.store is None else repr(plan.store)
        definition = _PLAN_WITH_LEADER.format(
            store=store, nodes=[*plan.leader_among], steps=_indent(steps, 2)
        )
    calls = "\n".join(f"trial.{call}" for call in expectations)
    return _TEST.format(
        imports=_write_imports(plan.steps),
        number=number,
        plan=_indent(definition, 1),
        rounds=repetitions,
        budget_s=budget_s,
        options=options,
        body=_indent(calls or "pass", 2),
    )


def _write_step(step: Step) -> str:
    fault = f"Flip.parse({str(step.fault)!r})" if isinstance(step.fault, Flip) else repr(step.fault)
    when_back = ", when_back=True" if step.when_back else ""
    return f"Step({fault}{when_back}, at_s={step.at_s:g}, for_s={step.for_s:g})"


def _write_imports(steps: Sequence[Step]) -> str:
    names = {"Step", "Storm"}
    lines = []
    for value_type in dict.fromkeys(type(step.fault) for step in steps):
        if MODULE_OF.get(value_type.__name__) == value_type.__module__:
            names.add(value_type.__name__)
        else:
            lines.append(f"from {value_type.__module__} import {value_type.__name__}")
    return "\n".join([f"from straybit import {', '.join(sorted(names))}", *lines])


def _indent(text: str, levels: int) -> str:
    return textwrap.indent(text, "    " * levels)


def describe_plan(steps: Sequence[Step]) -> str:
    """Describe the planned faults of a storm round in one line.

    An example is `Kill(host='a') for 1 s; when back, Pause(host='b') for 5 s`.
    """
    text = ""
    for previous, step in zip([None, *steps], steps, strict=False):
        text += f"{_conjunction(previous, step)}{step.fault}{_duration(step)}"
    return text or "no fault"


def _duration(step: Step) -> str:
    if step.for_s is None:
        return ""
    return f" for {step.for_s:g} s" if step.for_s else " for a moment"


def _conjunction(previous: Step | None, step: Step) -> str:
    if previous is None:
        return ""
    if step.when_back:
        return "; when back, "
    if step.at_s == previous.at_s:
        return " and "
    has_ended = previous.for_s is not None and previous.at_s + previous.for_s <= step.at_s
    return "; then " if has_ended else "; meanwhile "
