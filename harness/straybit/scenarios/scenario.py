"""Scenarios: a published incident, its plan for a seed, and the function that plays it."""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from straybit.journal.records import Expectation, Table
from straybit.journal.result import RunResult
from straybit.outcome import Outcome
from straybit.scenarios.run import Run
from straybit_nodes.topology import Topology

COMPARISON = "compared with 2008"
"""Name of the table that compares a run with the published incident, row by row."""
UNSTEADY = "the golden run was not steady"
"""Start of the error message if requests failed before any fault.

A slow machine can cause that, so it is retried.
"""


class Scenario(msgspec.Struct, frozen=True):
    """`plan` returns what a dry run prints, one line each.

    `play` performs the scenario and records everything.
    An undefended run must end with `yes` in every row of its table `COMPARISON`;
    this tells `demo` and the verdicts that a cluster failed as published,
    and not in some other way.
    `patience` is a factor for timeouts, for scenarios that do not depend on them.
    A scenario `is_heavy` if its load keeps two processors busy when it runs in containers.
    `not_tested` has lines for the report's last section. `source` is the path of a user's own file.
    """

    name: str
    title: str
    incident: str
    plan: Callable[[Topology, int], tuple[str, ...]]
    play: Callable[[Run], None]
    patience: float = 1.0
    not_tested: tuple[str, ...] = ()
    source: str = ""
    is_heavy: bool = False


def comparison_table(incident: str, rows: Iterable[tuple[str, bool]]) -> Table:
    """Return the table `COMPARISON`.

    Each row says what happened in the incident, and whether the run repeated it.
    """
    cells = tuple((text, "yes" if repeated else "no") for text, repeated in rows)
    return Table(name=COMPARISON, columns=(f"in {incident}", "in this run"), rows=cells)


def as_published(result: RunResult) -> Expectation:
    """Return whether an undefended cluster failed as published:
    every row of the comparison must have come true.

    The answer is also no if the run has a reason for having no verdict,
    or any INVALID trial, controls included.
    The detail names what went differently.
    """
    rows = [row for table in result.tables if table.name == COMPARISON for row in table.rows]
    wrong = [f"not met: {row[0]}" for row in rows if row[-1] != "yes"]
    wrong += result.reasons
    wrong += [
        f"trial {trial.id} is INVALID"
        for trial in result.trials
        if trial.outcome is Outcome.INVALID
    ]
    defences = ", ".join(result.defences) or "none"
    return Expectation(
        text=f"{result.scenario} with defences {defences} fails as in 2008",
        met=bool(rows) and not wrong,
        detail="; ".join(wrong) or f"{len(rows)} of {len(rows)} steps match",
    )


def scenario(
    name: str,
    *,
    title: str = "",
    incident: str = "",
    plan: Callable[[Topology, int], tuple[str, ...]] = lambda _topology, _seed: (),
) -> Callable[[Callable[[Run], None]], Scenario]:
    """Turn a function that takes a `Run` into a scenario, which `straybit run FILE.py` can run."""
    return lambda play: Scenario(
        name=name, title=title or name, incident=incident, plan=plan, play=play
    )
