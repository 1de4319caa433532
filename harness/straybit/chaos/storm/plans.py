"""Where the plan of each round comes from: the seed, or the test."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.faults.host_faults import Kill
from straybit.chaos.faults.plan import Step, bind
from straybit.chaos.faults.split import Split
from straybit.chaos.site import Site
from straybit.chaos.storm.draw import DrawnStep, draw_rounds
from straybit.chaos.storm.failover import Failover
from straybit.chaos.storm.kinds import DEFAULT_FAULTS, KINDS, FaultKind, Values, kind_of
from straybit.chaos.storm.source import PlanSource, positions_as_source
from straybit.chaos.storm.value import HOLD_S, Plan, Storm
from straybit_faults.flip import FlipIdError


@dataclass(frozen=True)
class RoundPlan:
    """The scheduled faults of one storm round, and the data to generate a test that repeats it."""

    steps: Sequence[Step] = ()
    source: PlanSource | None = None
    kinds: Collection[FaultKind] = ()
    failover: Failover | None = None
    """A failover that ends the step early once it has happened."""

    @property
    def is_quick(self) -> bool:
        """Whether this storm round only kills nodes and starts them again at once."""
        are_quick = (isinstance(step.fault, Kill) and step.for_s == 0 for step in self.steps)
        return bool(self.steps) and all(are_quick)


def repeat_plan(plan: Plan | Callable[[], Plan]) -> Iterator[RoundPlan]:
    """Yield the faults that a test has planned itself, for each round of a storm, forever."""
    while True:
        values = plan() if callable(plan) else plan
        if not values or not isinstance(values, list | tuple):
            raise FlipIdError(f"the plan of a storm must return a list of steps, not {values!r}")
        yield RoundPlan([value if isinstance(value, Step) else Step(value) for value in values])


class DrawnPlans:
    """Plans a storm's random rounds from the faults that the system under test supports.

    Raises FlipIdError if it supports none, or if no node supports a fault that the test has named.
    """

    def __init__(self, storm: Storm, site: Site) -> None:
        self._site = site
        self._hold_s = storm.hold_s
        self._chooses_times = storm.hold_s is HOLD_S
        self._had_leader = False
        self.nodes = site.single_nodes(storm.nodes or site.described_nodes() or site.nodes())
        site.require_described(self.nodes if storm.nodes else ())
        self.named = list(dict.fromkeys(map(kind_of, storm.named_faults)))
        self.left_out: dict[str, str] = {}
        self.victims: dict[FaultKind, Sequence[str]] = {}
        """The nodes that can have each kind of fault."""

        defaults = () if storm.faults else map(kind_of, DEFAULT_FAULTS)
        for kind in dict.fromkeys([*self.named, *defaults]):
            self._try_kind(kind)
        if not self.victims:
            raise UnsupportedError("this target has no services that a storm could hit")

    def _try_kind(self, kind: FaultKind) -> None:
        errors = {}
        for node in self.nodes:
            try:
                for value in self._values_for(kind, node):
                    bind(value, self._site)
                if kind.stops:
                    self._site.require_stoppable(node)
            except FlipIdError as error:
                errors[node] = error
        if possible := [node for node in self.nodes if node not in errors]:
            self.victims[kind] = possible
        if first_error := next(iter(errors.values()), None):
            if not possible and kind in self.named:
                raise first_error
            subject = f"{kind.name} of {', '.join(errors)}" if possible else kind.name
            self.left_out[subject] = str(first_error)

    def _values_for(self, kind: FaultKind, node: str) -> Values:
        others = [other for other in self.nodes if other != node]
        return kind.make([node], others, random.Random(0))

    def prepare(self) -> None:
        """Prepare the disks for a storm's disk faults, before the workload writes any data.

        The preparation syncs the disks, so it must not come later.
        """
        for kind in self.named:
            for value in self._values_for(kind, self.victims[kind][0]):
                for fault in bind(value, self._site):
                    if fault.needs_preparation:
                        fault.prepare()

    def draw(
        self, seed: int, *, counts_rounds: bool, has_time_to_open: Callable[[], bool]
    ) -> Iterator[RoundPlan]:
        """Yield the plan of each storm round without end, based on the current leader.

        If `counts_rounds` is true, the storm is limited by rounds instead of seconds, and spends
        none of them on kills with an immediate restart.
        """
        kinds = list(self.victims)
        has_quick_kills = KINDS[Kill] in kinds and self._chooses_times and not counts_rounds
        rounds = draw_rounds(
            seed,
            kinds,
            node_count=len(self.nodes),
            hold_s=self._hold_s,
            first=self.named,
            quick=KINDS[Kill] if has_quick_kills else None,
            has_time_to_open=has_time_to_open,
        )
        for drawn in rounds:
            leader = self._find_leader()
            first = leader or random.Random(drawn[0].seed).choice(self.nodes)
            order = sorted(self.nodes, key=lambda node: node != first)
            possible = [self._on_possible_nodes(step, order) for step in drawn]
            steps = self._aim(possible, order)
            source = PlanSource(steps)
            if leader:
                by_position = self._aim(possible, positions_as_source(len(order)))
                source = PlanSource(
                    by_position, leader_among=self.nodes, store=self._name_of_leaders_store()
                )
            splits = [step.fault for step in steps if isinstance(step.fault, Split)]
            # In the model of S3, not all nodes have a link to each other.
            if all(split.links_on(self._site) for split in splits):
                failover = self._failover_after(possible[0], order) if leader else None
                yield RoundPlan(steps, source, [step.kind for step in drawn], failover)

    def _failover_after(self, step: DrawnStep, order: Sequence[str]) -> Failover | None:
        """Return an object that lets a storm end a fault early once a new leader is elected.

        Return None if the fault must last for its full time, as those do that the test has named.
        """
        may_end = step.is_introduction and self._chooses_times and step.kind not in self.named
        if not may_end or 0 not in step.victims:
            return None
        victims = [order[position] for position in step.victims]
        store = self._site.store_with_leader(self.nodes)
        return Failover(store, self._site.clock, victims=victims)

    def _find_leader(self) -> str:
        try:
            leader = self._site.leader(self._leader_candidates())
        except UnsupportedError:
            return ""
        except InvalidTrial as error:
            if not self._had_leader:
                raise
            # The round will show whether the cluster works without one.
            self.left_out["the leader, in some rounds"] = error.reason
            return ""
        self._had_leader = True
        return leader

    def _leader_candidates(self) -> Collection[str]:
        """Return the nodes that a storm asks to find the current leader: all those of its store.

        Any of them may lead, even if the storm's faults hit only some.
        """
        return self._site.store_with_leader(self.nodes).nodes

    def _name_of_leaders_store(self) -> str | None:
        """Return the name of the store whose leader a storm targets, or None for the default store.

        A generated test passes this name to `cluster.leader`.
        """
        store = self._site.store_with_leader(self.nodes)
        return None if store is self._site.store_with_leader() else store.name

    def _on_possible_nodes(self, step: DrawnStep, order: Sequence[str]) -> DrawnStep:
        possible = [order.index(node) for node in self.victims[step.kind]]
        victims = tuple(victim for victim in step.victims if victim in possible)
        return replace(step, victims=victims or (possible[step.seed % len(possible)],))

    def _aim(self, drawn: Sequence[DrawnStep], order: Sequence[str]) -> list[Step]:
        steps = []
        for step in drawn:
            victims = [order[position] for position in step.victims]
            others = [node for node in order if node not in victims]
            if len(victims) > 1 and not others and step.kind.takes_group:
                victims = self._as_group(self.nodes)
            values = step.kind.make(victims, others, random.Random(step.seed))
            for number, value in enumerate(values):
                when_back = step.when_back and not number
                steps.append(Step(value, step.at_s, step.for_s, when_back=when_back))
        return steps

    def _as_group(self, nodes: Collection[str]) -> list[str]:
        """Name some nodes by their group if they form exactly one, or else list them singly.

        A power failure hits several nodes at the same moment only if it names their group.
        """
        groups = (name for name, members in self._site.groups.items() if {*members} == {*nodes})
        return list(groups)[:1] or list(nodes)
