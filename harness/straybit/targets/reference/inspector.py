"""Fetch the views of a running cluster, and compare them with what their owners announce."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Protocol, TypeVar

import msgspec

from straybit.backends.clock import Clock
from straybit.backends.observers import Observers
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.targets.reference.beliefs import (
    Announcement,
    Oracle,
    WrongValue,
    compare_view,
    wrong_values,
)
from straybit.targets.reference.control import Control, ControlError, View
from straybit.targets.reference.service_names import member_names, service_names
from straybit_nodes.topology import Topology

T = TypeVar("T")

ViewReplies = Mapping[str, View | ControlError]
"""Each service's view, or the error that fetching it raised."""


class InspectedCluster(Protocol):
    """The parts of a `ReferenceCluster` that an inspector uses."""

    topology: Topology
    observers: Observers
    clock: Clock

    def in_service(self, name: str) -> bool:
        """See `ReferenceCluster.in_service`."""

    def each(
        self, call: Callable[[Control], T], names: Iterable[str] | None = None
    ) -> dict[str, T | ControlError]:
        """See `ReferenceCluster.each`."""


def without_errors(replies: Mapping[str, T | ControlError]) -> dict[str, T]:
    """Return the replies of the services whose control call succeeded."""
    return {name: reply for name, reply in replies.items() if not isinstance(reply, ControlError)}


def error_messages(replies: Mapping[str, object]) -> dict[str, str]:
    """Return the error message of each service whose control call failed."""
    return {name: str(reply) for name, reply in replies.items() if isinstance(reply, ControlError)}


class ViewInspector:
    """Finds wrong and outdated values in the views of a cluster's services."""

    def __init__(self, cluster: InspectedCluster, heartbeat_interval_s: float) -> None:
        self._cluster = cluster
        self._oracle = Oracle(heartbeat_interval_s)
        self._paused_views: dict[str, View] = {}

    @property
    def announced(self) -> Mapping[str, Announcement]:
        """What each member has announced about itself."""
        return self._oracle.said

    def fetch_views(self, names: Iterable[str] | None = None) -> dict[str, View | ControlError]:
        """See `ReferenceCluster.views`."""
        replies = self._cluster.each(self._fetch_view, names)
        for view in without_errors(replies).values():
            if view.originated is not None:
                self._oracle.hear(view.name, view.originated, view.now)
        return replies

    def _fetch_view(self, control: Control) -> View:
        view = control.view()
        log_gaps = self._cluster.observers.gaps[view.name]
        return msgspec.structs.replace(view, unwritten=view.unwritten + log_gaps)

    def before_stop(self, name: str) -> View | None:
        """Record a service's last announcement before it stops, and return its view if any."""
        self._paused_views.pop(name, None)
        if not self._cluster.in_service(name):
            return None
        return without_errors(self.fetch_views([name])).get(name)

    def before_pause(self, name: str) -> None:
        """Save a service's view, because a paused service cannot report it."""
        view = self.before_stop(name)
        if view is not None:
            self._paused_views[name] = view

    def after_unpause(self, name: str) -> None:
        """Forget the view that was kept for a paused service."""
        self._paused_views.pop(name, None)

    def find_wrong_values(self, replies: ViewReplies) -> tuple[WrongValue, ...]:
        """See `ReferenceCluster.wrong`."""
        views = self._paused_views | without_errors(replies)
        entries = {name: view.entries for name, view in views.items()}
        return tuple(self._compare_twice(lambda announced: wrong_values(entries, announced)))

    def find_disagreements(
        self, replies: ViewReplies, names: Collection[str] | None, *, tolerate_away: bool
    ) -> tuple[Problem, ...]:
        """See `ReferenceCluster.disagreements`."""
        expected = member_names(self._cluster.topology)
        if names is not None:
            expected = [name for name in expected if name in names]

        errors = error_messages(replies).items()
        problems = [Problem(ProblemKind.UNREADABLE, error, name) for name, error in errors]
        for name in expected:
            if name not in self.announced:
                problems.append(Problem.down(name, "has not announced itself yet"))
        if not tolerate_away:
            if names is None:
                problems += self.find_out_of_service()
            problems += find_not_running(replies)

        def compare(announced: Mapping[str, Announcement]) -> list[Problem]:
            known = {name: announced[name] for name in expected if name in announced}
            differences: list[Problem] = []
            for view in without_errors(replies).values():
                if view.state == "running":
                    differences += compare_view(view.name, view.entries, known)
            return differences

        return (*problems, *self._compare_twice(compare))

    def find_out_of_service(self) -> list[Problem]:
        """Return each service that has exited or is paused."""
        return [
            Problem.down(name, "is not in service")
            for name in service_names(self._cluster.topology)
            if not self._cluster.in_service(name)
        ]

    def _compare_twice(
        self, compare: Callable[[Mapping[str, Announcement]], Sequence[T]]
    ) -> Sequence[T]:
        """Run `compare`. If it finds differences, refresh the announcements and run it again.

        The second run is needed because a view can be newer than its owner's last reply.
        """
        differences = compare(self.announced)
        if not differences:
            return differences
        members = filter(self._cluster.in_service, member_names(self._cluster.topology))
        answered = without_errors(self.fetch_views(members)).keys()
        return compare(self._oracle.allowing(answered, self._cluster.clock.now()))


def find_not_running(replies: ViewReplies) -> list[Problem]:
    """Return each service that reports itself as held or stopped."""
    return [
        Problem.down(name, f"is {view.state}")
        for name, view in without_errors(replies).items()
        if view.state != "running"
    ]


def find_marks(replies: ViewReplies) -> list[Problem]:
    """Return each member that another one has marked as failed."""
    problems = []
    for view in without_errors(replies).values():
        for peer in view.marked:
            sentence = f"{view.name} has marked {peer} as failed"
            problems.append(Problem(ProblemKind.UNHEALTHY, sentence, view.name, peers=(peer,)))
    return problems
