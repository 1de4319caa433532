"""A rolling restart or upgrade: one clean stop for each node, one after another."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.host_faults import CleanStop, Restart
from straybit.chaos.site import Site
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.leader import ask_for_leaders
from straybit_faults.flip import FlipIdError


class RollingRestart(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A group, or a list of nodes, that stop and start one after another, with the leader last.

    Each must be back and have caught up before the next one stops. Otherwise, the trial fails.
    With an `image`, the nodes run on that until the end of the test. That needs a copy.
    In a `Step`, `at_s` is the time before each stop, and `for_s` how long each node is down.
    """

    host: str | Sequence[str]
    image: str | None = None

    def bind(self, site: Site) -> list[Fault]:
        """Return the faults of a rolling restart: one restart for each node, in turn.

        Raises FlipIdError if the cluster cannot have them.
        """
        if not self.host or self.image == "":
            raise FlipIdError(f'{self} has an empty argument; write RollingRestart("GROUP")')
        roll = _Roll(self, site)
        return [_Turn(roll, site) for _ in roll.nodes]


class _Roll:
    """Tracks which nodes a rolling restart has already restarted, and chooses the next one."""

    def __init__(self, value: RollingRestart, site: Site) -> None:
        self.value = value
        self.nodes = site.single_nodes(value.host)
        self.done: list[str] = []
        self.has_changed_image = False
        self._site = site
        site.require_described(self.nodes)
        for node in self.nodes:
            site.require_stoppable(node)
        self.upgrade = None
        if value.image:
            self.upgrade = site.maintenance.image_change(self.nodes, value.image, repr(value))

    def take_next(self) -> str:
        """Return the next node to restart, with leaders last.

        The leaders are asked for each time, since the lead can move during the roll.
        """
        waiting = [node for node in self.nodes if node not in self.done]
        leaders: set[str] = set()
        for store in self._site.stores():
            candidates = [node for node in store.nodes_with(Kind.LEADER) if node in waiting]
            reasons = ask_for_leaders(store, candidates, self._site.clock)
            leaders.update(node for node in candidates if reasons[node] is None)
        node = min(waiting, key=leaders.__contains__)
        self.done.append(node)
        return node


class _Turn(CleanStop):
    """The restart of one node in a rolling restart. The node is chosen when its turn begins."""

    takes_turns = needs_trial = True

    def __init__(self, roll: _Roll, site: Site) -> None:
        super().__init__(Restart(roll.nodes[0]), site)
        self.name = repr(roll.value)
        self.services = tuple(roll.nodes)
        self.needs_preparation = self.migrates = roll.upgrade is not None
        self.examiners = () if roll.upgrade is None else (roll.upgrade,)
        self._roll = roll

    def prepare(self) -> None:
        if self._roll.upgrade is not None:
            self._roll.upgrade.prepare()

    def choose_victim(self) -> None:
        roll = self._roll
        self._node = node = roll.take_next()
        self.services = (node,)
        self.kind = Restart.__name__
        self.description = f"the restart of {node}"
        if roll.upgrade is not None:
            self.description += f" on {roll.value.image}"
            roll.has_changed_image |= roll.upgrade.stage(node)

    def _resume(self, *, wait: bool) -> None:
        if self._roll.upgrade is None:
            super()._resume(wait=wait)
        else:
            self._roll.upgrade.start(self._node)

    def describe_effect(self) -> str:
        roll = self._roll
        lines = [super().describe_effect()]
        if roll.upgrade is not None and self._node == roll.done[-1]:
            lines.append(f"{', '.join(roll.done)} started on {roll.value.image}")
        return "; ".join(filter(None, lines))

    def describe_halt(self) -> str:
        return f"the roll stopped after {self.description}"

    def quote_log(self) -> str:
        return self._site.maintenance.quote_log(self._node)

    def explain_doubt(self) -> str:
        roll = self._roll
        if roll.upgrade is None or roll.has_changed_image:
            return ""
        return f"all these nodes were on {roll.value.image} already, so nothing was upgraded"
