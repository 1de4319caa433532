"""Which requests of a service show that it works. This module does no I/O.

Two kinds succeed even if it does not:

- Its `healthcheck` may be a program that opens a connection of its own. Such a connection is
  recognised by its requests, which are among those of the check's earlier runs.
- A service reads its settings and its schema at each start. So an early request only counts if it
  has the shape of one that was seen later in a life of that service, or that its pages cause.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import reduce
from operator import and_, or_

from straybit.targets.compose.callers.requests import Request, RequestLog

START_S = 6.0
"""How long after its start a service may send requests that it will never send again."""
MAX_SHAPES = 10_000

ConnectionTrace = Counter[str]
"""How many requests of each shape one connection has at most."""
_Connection = tuple[str, int]


def trace_of(
    log: RequestLog, caller: str, periods: Sequence[tuple[float, float]]
) -> ConnectionTrace:
    """Count the requests that a caller sends on the new connections of a repeated action.

    `periods` has the time span of each run of the action, such as a health check. A request counts
    if it was sent in every span, on a connection that began and ended within that span.
    """
    by_connection = _by_connection(log.requests(caller, since=-math.inf))
    closed = [own for connection, own in by_connection.items() if not log.is_open(connection)]

    def during(began: float, ended: float) -> ConnectionTrace:
        inside = (own for own in closed if began <= own[0].began and own[-1].began <= ended)
        return reduce(or_, map(_trace, inside), Counter())

    return reduce(and_, (during(*period) for period in periods))


def find_caused_shapes(
    requests: Sequence[Request], visits: Sequence[tuple[float, float]]
) -> set[str]:
    """Return the requests to stores that a repeated action, such as loading a page, causes.

    Those occur in each of the time spans in `visits`, and never outside them. Each is given as a
    shape: the request's text without ids and numbers.
    """
    by_visit = [{one for one in requests if began <= one.began <= ended} for began, ended in visits]
    uncaused = set(requests).difference(*by_visit)
    in_each = set.intersection(*({one.shape for one in own} for own in by_visit))
    return in_each - {one.shape for one in uncaused}


class RequestProof:
    """Decides which of a container's requests to its stores prove that the service works.

    Requests that its Docker `healthcheck` sends do not. Until the attribute `of_healthcheck` has
    been set to those requests, all of the container's connections count as the service's own.
    """

    def __init__(self) -> None:
        self.of_healthcheck: ConnectionTrace | None = None
        self._usual_shapes: set[str] = set()

    def add_usual(self, shapes: Iterable[str]) -> None:
        """Record patterns of requests to a store that a service sends in its normal work.

        Such a request shows that the service works, even right after its start. Each pattern (a
        shape) is a request's text without its ids and numbers.
        """
        self._usual_shapes.update(shapes)

    def select(
        self, log: RequestLog, caller: str, *, started: float, trusts_healthcheck: bool = False
    ) -> Callable[[Request], bool]:
        """Return a function that tells whether a caller's request to a store shows that it works.

        Requests of its start-up do not, nor by default those of its health check. `started` is the
        time of the caller's last start.
        """
        requests = log.requests(caller, since=-math.inf)
        foreign = set() if trusts_healthcheck else self._find_healthchecks(requests)
        own = [one for one in requests if one.connection not in foreign]
        later_shapes = {one.shape for one in own if one.began >= started + START_S}
        if len(self._usual_shapes) < MAX_SHAPES:
            self._usual_shapes |= later_shapes
        shapes = self._usual_shapes | later_shapes
        return lambda one: one.connection not in foreign and one.shape in shapes

    def _find_healthchecks(self, requests: Iterable[Request]) -> set[_Connection]:
        if not (trace := self.of_healthcheck):
            return set()
        return {key for key, own in _by_connection(requests).items() if _trace(own) <= trace}


def _by_connection(requests: Iterable[Request]) -> dict[_Connection, list[Request]]:
    by_connection = defaultdict(list)
    for request in requests:
        by_connection[request.connection].append(request)
    return by_connection


def _trace(requests: Iterable[Request]) -> ConnectionTrace:
    return Counter(request.shape for request in requests)
