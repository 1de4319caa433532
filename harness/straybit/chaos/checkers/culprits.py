"""The nodes on which each kind of harm has shown. They need not be those that a fault has hit."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from straybit.chaos.checkers.availability import find_unavailable
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.checkers.stores import name_stores, nodes_of
from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.history.problems import Problem, ProblemKind, short_name
from straybit.chaos.history.records import TrialHistory

DATA_RISKS = frozenset({Risk.LOST_WRITES, Risk.LOST_OLD_DATA, Risk.WRONG_DATA, Risk.SPREAD})


def stores_behind(findings: TrialFindings, risks: Iterable[Risk]) -> list[str]:
    """Return the names of the stores that suffered any of the given kinds of harm.

    Return an empty list if the trial has only one store.
    """
    nodes = [node for risk in risks for node in nodes_behind(findings, risk)]
    return name_stores(findings.history, nodes)


def nodes_behind(findings: TrialFindings, risk: Risk) -> list[str]:
    """Return the nodes on which a kind of harm showed, or else all nodes of the harmed store.

    The list is empty if no node is known.
    """
    find = _with_harmed_data if risk in DATA_RISKS else _with_harmed_service
    return list(dict.fromkeys(find(findings, risk)))


def _with_harmed_data(findings: TrialFindings, risk: Risk) -> Iterator[str]:
    for data in findings.data:
        for layout, own_risk in data.find_risks_by_store():
            if own_risk is risk:
                yield from nodes_of(layout)
    for damage in findings.spread.all_damage:
        if risk is (Risk.LOST_OLD_DATA if damage.is_missing else Risk.WRONG_DATA):
            yield damage.service
    if risk is Risk.WRONG_DATA:
        yield from (rot.node for rot in findings.rots if rot.harm)
        yield from (sent.sender for sent in findings.history.sent_on)
    if risk is Risk.SPREAD:
        yield from findings.reached


def _with_harmed_service(findings: TrialFindings, risk: Risk) -> Iterator[str]:
    history = findings.history
    if risk is Risk.CRASH:
        yield from findings.crashed
    elif risk is Risk.NO_FAILOVER:
        for store in find_unavailable(history):
            yield from nodes_of(store.layout)
    elif risk is Risk.LATE_RECOVERY and (late := [one for one in history.workloads if one.late]):
        for layout in late:
            yield from nodes_of(layout)
    elif risk is Risk.LATE_RECOVERY:
        recovery = check_recovery(history)
        yield from _stores_with(recovery.failures if recovery.last_problem else (), history)
    else:
        recovery = check_recovery(history)
        problems = list(recovery.failures if recovery.problems else ())
        for data in findings.data:
            problems += [*data.unread, *data.find_unreadable()]
        yield from _stores_with(problems, history)
        yield from findings.hung
        yield from (rot.node for rot in findings.rots if rot.latest.problems)


def _stores_with(problems: Iterable[Problem], history: TrialHistory) -> Iterator[str]:
    """Yield the nodes of every store that is affected by one of the given probe failures."""
    for problem in problems:
        for layout in history.workloads:
            if _has_shown_in(problem, layout):
                yield from nodes_of(layout)


def _has_shown_in(problem: Problem, layout: StoreLayout) -> bool:
    nodes = nodes_of(layout)
    names = {*nodes, *map(short_name, nodes)}
    if problem.kind is ProblemKind.REPORTED:  # it may go on to name any peer
        beginnings = [name + end for name in (layout.name, *names) for end in " :"]
        return problem.output.startswith(tuple(beginnings))
    return problem.store == layout.name if problem.store else short_name(problem.node) in names
