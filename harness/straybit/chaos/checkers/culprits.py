"""The nodes on which each kind of harm has shown. They need not be those that a fault has hit."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from straybit.chaos.checkers.availability import find_unavailable
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.checkers.stores import name_stores, nodes_of
from straybit.chaos.history.records import TrialHistory

DATA_RISKS = frozenset({Risk.LOST_WRITES, Risk.LOST_OLD_DATA, Risk.WRONG_DATA, Risk.SPREAD})


def stores_behind(findings: TrialFindings, risks: Iterable[Risk]) -> list[str]:
    """Return the stores that have shown any of these risks; none if there is only one store."""
    nodes = [node for risk in risks for node in nodes_behind(findings, risk)]
    return name_stores(findings.history, nodes)


def nodes_behind(findings: TrialFindings, risk: Risk) -> list[str]:
    """Return the nodes that have shown a risk, or all of their store. None may be known."""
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
    elif risk is Risk.LATE_RECOVERY:
        yield from _subjects_of([check_recovery(history).last_problem], history)
    else:
        problems = list(check_recovery(history).problems)
        for data in findings.data:
            problems += [*data.unread, *data.describe_unreadable()]
        yield from _subjects_of(problems, history)
        yield from findings.hung
        yield from (rot.node for rot in findings.rots if rot.latest.problems)


def _subjects_of(problems: Iterable[str], history: TrialHistory) -> Iterator[str]:
    """A probe reports in words, which begin with a node or a store. Its error may name any peer."""
    layouts = [*history.stores, *history.topics, *history.hot_keys]
    for problem in problems:
        for layout in layouts:
            nodes = nodes_of(layout)
            names = {layout.name, *nodes, *(node.removesuffix("#1") for node in nodes)}
            if any(problem.startswith((f"{name} ", f"{name}:")) for name in names):
                yield from nodes
