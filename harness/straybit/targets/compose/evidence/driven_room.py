"""Ask the nodes of a known store what straybit's writes could fill, and whom they would reach."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from straybit.chaos.workload.recorder import describe_error
from straybit.chaos.workload.stores.connection import RefusedError
from straybit.chaos.workload.stores.limits import Limit
from straybit.chaos.workload.stores.room import Inspection
from straybit.targets.stores.driver import Driver
from straybit.targets.stores.listeners import Listener

T = TypeVar("T")
_Driver = Driver[Any, Any]
AskAll = Callable[[Callable[[_Driver], object]], Mapping[str, OSError]]
"""Calls a function with the driver of each node, and returns the errors by node."""


class StoreInspector:
    """Gives a `Room` its inspections.

    `memory_limits` returns those of a node's container.
    `say` gets a sentence for each thing that the login may not see.
    """

    def __init__(
        self,
        store: str,
        ask_all: AskAll,
        *,
        memory_limits: Callable[[str], Iterable[Limit]],
        say: Callable[[str], None],
    ) -> None:
        self._store = store
        self._ask_all = ask_all
        self._memory_limits = memory_limits
        self._say = say
        self._denials: dict[str, str] = {}
        self._objections: dict[str, str] = {}
        self.has_seen_all = False
        """Whether all nodes have answered once. From then on, a silent one keeps its answer."""

    def inspect(self) -> Inspection:
        """Ask all nodes at once."""
        limits: dict[str, list[Limit]] = {}
        known_denials = set(self._denials)

        def ask(driver: _Driver) -> None:
            node = driver.node.name
            listeners = self._collect(driver, driver.find_listeners, "whom its writes reach")
            self._objections[node] = self._object_to(driver, listeners)
            if self._objections[node]:
                return
            own_limits = self._collect(driver, driver.find_limits, "how much room it has")
            if driver.keeps_data_in_memory():
                own_limits += self._memory_limits(node)
            limits[node] = own_limits

        errors = self._ask_all(ask)
        for subject in sorted(self._denials.keys() - known_denials):
            self._say(f"In {self._store}, straybit may not see {subject}: {self._denials[subject]}")
        self.has_seen_all |= not errors
        objections = [self._objections[node] for node in sorted(self._objections)]
        for node, error in () if self.has_seen_all else errors.items():
            objections.append(
                f"straybit writes nothing to {self._store}, because it cannot tell whether that "
                f"is safe on {node}: {describe_error(error)}"
            )
        return Inspection(limits, next(filter(None, objections), ""))

    def _collect(self, driver: _Driver, find: Callable[[], Iterable[T]], subject: str) -> list[T]:
        """Return what the driver has found before any denial. Raises all other errors."""
        found: list[T] = []
        try:
            for item in find():
                found.append(item)  # an error keeps the earlier ones
        except RefusedError as error:
            driver.require_login()  # a node that is down refuses, too
            self._denials.setdefault(subject, describe_error(error))
        return found

    def _object_to(self, driver: _Driver, listeners: Iterable[Listener]) -> str:
        allowed = driver.settings.may_reach
        for listener in listeners:
            if listener.name and listener.name in allowed:
                continue
            sentences = [
                f"straybit writes nothing to {self._store}: "
                f"on {driver.node.name}, {listener.effect}",
                listener.remedy,
            ]
            if listener.name:
                names = json.dumps([*allowed, listener.name])
                sentences.append(
                    f"If that does no harm, add `may_reach: {names}` to stores.{self._store}"
                )
            return ". ".join(sentences)
        return ""
