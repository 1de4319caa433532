"""Ask the nodes of a known store what straybit's writes could fill, and whom they would reach."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from straybit.backends.clock import LIVE
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.chaos.workload.connections.limits import Limit
from straybit.chaos.workload.connections.room import Inspection
from straybit.chaos.workload.recorder import describe_error
from straybit.stores.driver import Driver, LoginError, ServerError
from straybit.stores.listeners import Listener

PATIENCE_S = 15.0
"""How long the nodes may take to tell, for the first time, whether writing is safe."""
RETRY_INTERVAL_S = 0.5

_LISTENERS = "whom its writes reach"
_LIMITS = "how much room it has"

T = TypeVar("T")
_Driver = Driver[Any, Any]
AskAll = Callable[[Callable[[_Driver], object]], Mapping[str, OSError]]
"""Calls a function with the driver of each node, and returns the errors by node."""


class StoreInspector:
    """Asks a store's nodes how much straybit may write, and whether writing is safe at all.

    `Room` uses the answers to limit the workload. `memory_limits` returns the limits of a node's
    container. `say` prints a notice for each question that the nodes do not answer.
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
        self._unseen: dict[str, OSError] = {}
        """The error for each question that the nodes have not answered in full."""
        self._objections: dict[str, str] = {}
        self._has_seen_all = False
        """Whether all nodes have answered once. After that, a silent node's last answer is used."""
        self._has_waited = False

    def await_answers(self) -> None:
        """Wait a while until all of a store's nodes have said whether writing to them is safe.

        They may still be starting. After this wait, an error counts as a node's final answer.
        """

        def has_seen_all() -> bool:
            self.inspect()
            return self._has_seen_all

        LIVE.wait_until(has_seen_all, PATIENCE_S, every_s=RETRY_INTERVAL_S)
        self._has_waited = True

    def inspect(self) -> Inspection:
        """Ask all nodes at once for their capacity limits, and whether writing to them is safe."""
        limits: dict[str, list[Limit]] = {}
        objections: dict[str, str] = {}
        already_unseen = set(self._unseen)

        def ask(driver: _Driver) -> None:
            node = driver.node.name
            objections[node] = self._object_to(driver, self._listeners_of(driver))
            limits[node] = [] if objections[node] else self._limits_of(driver)

        errors = self._ask_all(ask)
        for question in sorted(self._unseen.keys() - already_unseen):
            reason = describe_error(self._unseen[question])
            self._say(f"In {self._store}, straybit cannot see {question}: {reason}")
        self._objections = {node: self._objections.get(node, "") for node in errors} | objections
        reasons = [self._objections[node] for node in sorted(self._objections)]
        if not errors:
            self._has_seen_all = True
        elif not self._has_seen_all:
            node = min(errors)
            reasons.append(
                f"straybit writes nothing to {self._store}, because it cannot tell whether that "
                f"is safe on {node}: {describe_error(errors[node])}"
            )
        return Inspection(limits, next(filter(None, reasons), ""), silent=errors.keys())

    def _listeners_of(self, driver: _Driver) -> list[Listener]:
        """Return who else would receive straybit's writes to a node, such as a subscriber.

        Don't ask again after a denied login: a server may log each one, or take seconds for it.
        """
        if isinstance(self._unseen.get(_LISTENERS), LoginError):
            return []
        return self._collect(driver, driver.find_listeners, _LISTENERS)

    def _limits_of(self, driver: _Driver) -> list[Limit]:
        limits = self._collect(driver, driver.find_limits, _LIMITS)
        if driver.keeps_data_in_memory():
            limits += self._memory_limits(driver.node.name)
        return limits

    def _collect(self, driver: _Driver, find: Callable[[], Iterable[T]], question: str) -> list[T]:
        """Return the results of a query to a store's node, up to the point where it denies access.

        The error is kept, to tell the user later what straybit could not find out.
        """
        found: list[T] = []
        try:
            for item in find():
                found.append(item)
        except (RefusedError, ServerError) as error:
            if not (isinstance(error, RefusedError) or self._has_waited):
                raise
            driver.require_login()  # a node that is down refuses, too
            self._unseen.setdefault(question, error)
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
