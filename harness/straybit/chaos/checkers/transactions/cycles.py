"""Find short cycles of dependencies, and name them.

Theory of operation.
Each guarantee rules out the cycles of one *shape*. Whether there is any is decided in linear time,
by the strongly connected components of the graph that this shape leaves.
Only the search for the shortest example has limits, and a search without them follows if it fails.

Snapshot isolation allows a cycle only if two unseen writes follow each other in it (Cerone and
Gotsman, PODC 2016). So for that shape, a *state* also says whether the last step was one.
"""

from __future__ import annotations

import itertools
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from straybit.chaos.checkers.transactions.anomalies import Anomaly, Link
from straybit.chaos.checkers.transactions.graph import Graph

MAX_STARTS = 1_000
MAX_VISITS = 60
"""How many states one search for an example visits; `MAX_STARTS` limits the searches."""


@dataclass(frozen=True)
class _Shape:
    """A pattern of edges to search for in the graph of dependencies between transactions.

    A cycle matches if it has one edge of the kind `start`,
    and no other edge of a kind above `highest`.
    """

    start: Link
    highest: Link
    keeps_unseen_apart: bool = False

    def successors(self, graph: Graph, state: int) -> Iterator[int]:
        transaction, follows_unseen = divmod(state, 2)
        for later, (link, _) in graph.get(transaction, {}).items():
            if link <= self.highest and not (follows_unseen and link is Link.READ_WRITE):
                yield self.state_after(later, link)

    def state_after(self, transaction: int, link: Link) -> int:
        return 2 * transaction + (self.keeps_unseen_apart and link is Link.READ_WRITE)


_ANY = _Shape(Link.READ_WRITE, Link.READ_WRITE)
_SHAPES = (
    _Shape(Link.WRITE_WRITE, Link.WRITE_WRITE),
    _Shape(Link.WRITE_READ, Link.WRITE_READ),
    _Shape(Link.READ_WRITE, Link.READ_WRITE, keeps_unseen_apart=True),
    _ANY,
)


def find_cycles(graph: Graph) -> Iterator[tuple[Anomaly, list[int]]]:
    """Yield cycles of dependencies between transactions, each with the anomaly that it proves.

    They include at least one for each kind of cycle that the graph has.
    """
    tangled = {state // 2 for states in _components(graph, _ANY, graph) for state in states}
    for shape in _SHAPES:
        for cycle in _find_examples(graph, shape, tangled):
            yield _name(graph, cycle), cycle


def _find_examples(graph: Graph, shape: _Shape, among: Collection[int]) -> Iterator[list[int]]:
    starts = (
        (states, first, second)
        for states in _components(graph, shape, sorted(among))
        for first, second in _first_steps(graph, shape, states)
    )
    missed = None
    has_example = False
    for states, first, second in itertools.islice(starts, MAX_STARTS):
        search = partial(_find_path, partial(shape.successors, graph), states, second, first)
        if path := search(MAX_VISITS):
            has_example = True
            yield _without_repeats(graph, [state // 2 for state in path])
        missed = missed or search
    if missed and not has_example:
        yield _without_repeats(graph, [state // 2 for state in missed(len(graph) * 2 + 1)])


def _first_steps(graph: Graph, shape: _Shape, states: set[int]) -> Iterator[tuple[int, int]]:
    """Yield the edges from which to search for a cycle of dependencies between transactions.

    They have the kind with which `shape` starts.
    They lie inside one strongly connected component, so each is part of some cycle.
    """
    for first in sorted(states):
        transaction, follows_unseen = divmod(first, 2)
        for later, (link, _) in () if follows_unseen else graph[transaction].items():
            if link is shape.start and (second := shape.state_after(later, link)) in states:
                yield first, second


def _find_path(
    successors: Callable[[int], Iterable[int]],
    states: Collection[int],
    start: int,
    goal: int,
    max_visits: int,
) -> list[int]:
    """Return a shortest path from `start` to `goal` in a graph, with `goal` moved to its front.

    Return an empty list if none is found within `max_visits` vertices.
    """
    came_from = {start: start}
    queue = deque([start])
    while queue and len(came_from) <= max_visits:
        state = queue.popleft()
        for later in successors(state):
            if later == goal:
                path = [state]
                while path[-1] != start:
                    path.append(came_from[path[-1]])
                return [goal, *reversed(path)]
            if later in states and later not in came_from:
                came_from[later] = state
                queue.append(later)
    return []


def _without_repeats(graph: Graph, walk: list[int]) -> list[int]:
    """Shorten a cycle of dependencies between transactions until no transaction occurs twice.

    A cycle that visits a transaction twice consists of two shorter ones,
    and one of those proves the same anomaly.
    """
    positions: dict[int, int] = {}
    for index, transaction in enumerate(walk):
        if (first := positions.setdefault(transaction, index)) != index:
            inner, outer = walk[first:index], walk[index:] + walk[:first]
            return _without_repeats(graph, outer if _has_adjacent_unseen(graph, inner) else inner)
    return walk


def _links_of(graph: Graph, cycle: Sequence[int]) -> list[Link]:
    return [graph[one][later].link for one, later in itertools.pairwise([*cycle, cycle[0]])]


def _has_adjacent_unseen(graph: Graph, cycle: Sequence[int]) -> bool:
    links = _links_of(graph, cycle)
    return (Link.READ_WRITE, Link.READ_WRITE) in itertools.pairwise([*links, links[0]])


def _name(graph: Graph, cycle: Sequence[int]) -> Anomaly:
    links = _links_of(graph, cycle)
    if _has_adjacent_unseen(graph, cycle):
        return Anomaly.WRITE_SKEW
    if unseen := links.count(Link.READ_WRITE):
        return Anomaly.READ_SKEW if unseen == 1 else Anomaly.LONG_FORK
    return Anomaly.CIRCULAR_FLOW if Link.WRITE_READ in links else Anomaly.WRITE_CYCLE


def _components(graph: Graph, shape: _Shape, roots: Iterable[int]) -> Iterator[set[int]]:
    """Yield the dependency graph's strongly connected components that have several vertices.

    This is Gabow's path-based algorithm, without recursion.
    """
    depths: dict[int, int] = {}  # in `open_states`, or -1 once a state has its component
    open_states: list[int] = []
    boundaries: list[int] = []
    path: list[tuple[int, Iterator[int]]] = []

    def enter(state: int) -> None:
        depths[state] = len(open_states)
        boundaries.append(len(open_states))
        open_states.append(state)
        path.append((state, shape.successors(graph, state)))

    for root in roots:
        if 2 * root not in depths:
            enter(2 * root)
        while path:
            state, successors = path[-1]
            later = next(successors, None)
            if later is None:
                path.pop()
                if boundaries[-1] == depths[state]:
                    start = boundaries.pop()
                    members = open_states[start:]
                    del open_states[start:]
                    depths.update(dict.fromkeys(members, -1))
                    if len(members) > 1:
                        yield set(members)
            elif later not in depths:
                enter(later)
            else:
                while 0 <= depths[later] < boundaries[-1]:
                    boundaries.pop()
