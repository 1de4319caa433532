"""Which places of a route follow from which, judged by the order of the messages in a baseline run.

This module does no I/O.
"""

from __future__ import annotations

import math
from collections.abc import Sequence

from straybit.apps.follow.route.places import Place
from straybit.apps.follow.route.requests import has_same_target, is_to_database
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.run_index import replies_to
from straybit_faults.operation import ServerRole
from straybit_faults.wire import Direction


class OnwardPlaces:
    """Finds where the receivers on a `route` pass the value on. `run` has its messages."""

    def __init__(self, route: Sequence[Place], run: Sequence[CapturedMessage]) -> None:
        self._route = route
        self._run = run

    def after(self, place: Place) -> list[Place]:
        """Return the places in which the receiver of `place` may pass on what it got there."""
        later = [
            other
            for other in self._route
            if other.sender == place.receiver and other.sent.at > place.sent.at
        ]
        other_requests = [
            other.sent
            for other in self._arrivals_beside(place)
            if other.sent.direction is Direction.UP and other.kind != place.kind
        ]
        if is_to_database(place.sent):
            # A read of what another request has written says nothing about this one.
            return [
                read
                for read in later
                if has_same_target(read.sent, place.sent)
                or not any(has_same_target(read.sent, write) for write in other_requests)
            ]
        if other_requests:
            # What a service sends after its answer may come from one of the other requests.
            return [other for other in later if other.sent.at <= self._answered_at(place)]
        return later

    def caused_by(self, place: Place) -> list[Place]:
        """Return those places of `after` that no other message can have caused."""
        onward = self.after(place)
        if self._is_echo(place):
            return onward  # its receiver knew the value already
        arrivals = (other.sent.at for other in self._arrivals_beside(place))
        next_arrival = min((at for at in arrivals if at > place.sent.at), default=math.inf)
        limit = self._answered_at(place)
        if limit == math.inf:
            limit = next_arrival
        return [other for other in onward if other.sent.at <= limit]

    def _arrivals_beside(self, place: Place) -> list[Place]:
        """Return the places in other messages that bring the value to the same receiver."""
        return [
            other
            for other in self._route
            if other.receiver == place.receiver and other.sent is not place.sent
        ]

    def _answered_at(self, place: Place) -> float:
        if place.sent.protocol.role is ServerRole.BROKER:  # it may deliver after it has confirmed
            return math.inf
        replies = replies_to(place.sent, self._run)
        return replies[-1].at if replies else math.inf

    def _is_echo(self, place: Place) -> bool:
        """Return whether a place is in the answer to a request that had the value."""
        requests = (other.sent for other in self._route if other.sender == place.receiver)
        return any(
            reply is place.sent for request in requests for reply in replies_to(request, self._run)
        )
