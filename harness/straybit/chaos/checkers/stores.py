"""Tell the stores of a history apart, so that a message can name one of several."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.records import TrialHistory


def nodes_of(layout: StoreLayout) -> list[str]:
    """Return the nodes through which a workload has used a store."""
    return list(dict.fromkeys([*layout.writers, *layout.readers, *layout.replicas]))


def service_of_node(node: str) -> str:
    """Return the service of a replica, such as `web` for `web#2`."""
    return node.partition("#")[0]


def stores_by_service(history: TrialHistory) -> dict[str, str]:
    """Map each service to the name of its store, so that reports can tell stores apart.

    The result is empty if the trial has only one store.
    Nodes that are reached by two kinds of client count as one store.
    """
    stores: dict[str, str] = {}
    for layout in history.workloads:
        services = list(map(service_of_node, nodes_of(layout)))
        name = next((stores[service] for service in services if service in stores), layout.name)
        for service in services:
            stores.setdefault(service, name)
    return stores if len(set(stores.values())) > 1 else {}


def name_stores(history: TrialHistory, nodes: Iterable[str]) -> list[str]:
    """Return the names of the stores with any of the given nodes; empty with only one store."""
    services = set(map(service_of_node, nodes))
    stores = stores_by_service(history)
    return list(dict.fromkeys(store for service, store in stores.items() if service in services))


def about_store(history: TrialHistory, store: str, line: str) -> str:
    """Prefix a line of a report with its store's name, if the trial used several stores."""
    has_others = len(history.usual_layouts) > 1
    return f"{store}: {line}" if has_others else line


def in_store(history: TrialHistory, store: str, problem: Problem) -> Problem:
    """Return a copy of a probe's problem that says in which store it occurred.

    The problem's text names the store only if the trial has several.
    """
    sentence = about_store(history, store, problem.sentence)
    return msgspec.structs.replace(problem, store=store, sentence=sentence)


def unread_in(history: TrialHistory, store: str, line: str) -> Problem:
    """Return a `Problem` saying that some of a store's data could not be read."""
    return in_store(history, store, Problem(ProblemKind.UNREADABLE, line))
