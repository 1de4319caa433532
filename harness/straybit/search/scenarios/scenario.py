"""Scenarios: a published incident, its plan for a seed, and the function that runs it."""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from straybit.journal.records import Table
from straybit.report.demo_runs import COMPARISON
from straybit.search.scenarios.run import Run
from straybit_nodes.topology import Topology

UNSTEADY = "the baseline run was not steady"
"""Start of the error message if requests failed before any fault.

A slow machine can cause such failures, so the run is retried.
"""


class Scenario(msgspec.Struct, frozen=True):
    """A scenario that `straybit run` can run.

    - `plan` returns the lines that a dry run prints.
    - `play` runs the scenario and records everything.
    - `patience` multiplies the nodes' timeouts, for scenarios that do not depend on them.
    - `not_tested` has the lines of the report's last section.
    - `source` is the path of the user's file that defines the scenario, if any.
    - `is_heavy` is true if its load keeps two processors busy when it runs in containers.

    An undefended run must end with `yes` in every row of its table `COMPARISON`.
    That shows that the cluster failed as published, and not in some other way.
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


def scenario(
    name: str,
    *,
    title: str = "",
    incident: str = "",
    plan: Callable[[Topology, int], tuple[str, ...]] = lambda _topology, _seed: (),
) -> Callable[[Callable[[Run], None]], Scenario]:
    """Turn a function that takes a `Run` into a scenario, which `straybit run FILE.py` can run."""

    def decorate(play: Callable[[Run], None]) -> Scenario:
        return Scenario(name=name, title=title or name, incident=incident, plan=plan, play=play)

    return decorate
