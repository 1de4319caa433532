"""An ordinary event that makes nodes send the message for which a flip is waiting."""

from __future__ import annotations

import itertools
import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Literal, get_args

from straybit.backends.clock import LIVE
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.fault import Fault
from straybit.chaos.site import Site
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives

ProvokedEvent = Literal["traffic", "reconnect", "restart"]

AWAY_S = 7.0
"""How long a node stays down. The usual timeouts of gossip and of elections are shorter."""
AFTERMATH_S = 3.0
"""How long to wait for the messages that a provoked event causes."""
REPEAT_AFTER_S = 12.0
TURN_S = 0.2
"""The length of a turn, when the trial's traffic and the workload take turns.

They do so that a flip hits the same kind of traffic in each run.
"""


class Reconnectable(ABC):
    """A network that can close all connections between its nodes, so that they reconnect."""

    @abstractmethod
    def reconnect(self) -> None:
        """Close every connection between two nodes."""


@dataclass(frozen=True, repr=False)
class Provoke:
    """A fault that triggers traffic between nodes, so that a pending flip gets its message.

    It is for the messages that idle nodes do not send.
    The event `traffic` lets the workload write, which otherwise pauses while a flip is waiting.
    `reconnect` also closes all connections between the nodes.
    `restart` instead kills `node`, and starts it again after seven seconds.
    The event is repeated for as long as the trial waits or watches.
    """

    event: ProvokedEvent
    node: str = ""

    def __repr__(self) -> str:
        arguments = ", ".join(f'"{word}"' for word in (self.event, self.node) if word)
        return f"Provoke({arguments})"

    def bind(self, site: Site) -> Fault:
        """Return the fault that makes the nodes send messages, as by a reconnect or a restart.

        Raises FlipIdError if that is impossible.
        """
        check_event(self)
        if not isinstance(site.network, Reconnectable):
            raise UnsupportedError("Provoke is for the nodes of a compose file")
        if self.event == "traffic":
            return _Provocation(self)
        if self.event == "reconnect":
            return _Provocation(self, begin=site.network.reconnect)
        machines = site.machines
        if self.node not in site.nodes():
            suggestion = suggest_alternatives(self.node, site.nodes(), "there are")
            raise FlipIdError(f"there is no service {self.node!r}; {suggestion}")
        return _Provocation(
            self,
            begin=lambda: machines.kill(self.node),
            end=lambda: machines.start(self.node),
            lasts_s=AWAY_S,
        )


def check_event(provoke: Provoke) -> None:
    """Raise FlipIdError unless a `Provoke` fault has a known event, and a node if it needs one.

    Only the event `restart` takes a node.
    """
    events = get_args(ProvokedEvent)
    if provoke.event not in events:
        suggestion = suggest_alternatives(provoke.event, events, "there are")
        raise FlipIdError(f"{provoke!r}: {suggestion}")
    if bool(provoke.node) != (provoke.event == "restart"):
        raise FlipIdError(f"{provoke!r}: name a node for a restart, and only for that")


class _Provocation(Fault):
    """A fault that makes nodes send messages for a flip to hit, as by a reconnect or a restart.

    It runs while the trial sends traffic, and has a receipt once that event is over.
    """

    needs_trial = True
    links = ("",)  # the traffic of a compose file is the same for all links

    def __init__(
        self,
        description: Provoke,
        *,
        begin: Callable[[], None] = lambda: None,
        end: Callable[[], None] = lambda: None,
        lasts_s: float = 0.0,
    ) -> None:
        self.name = repr(description)
        self.is_disruptive = description.event != "traffic"
        self._begin = begin
        self._end = end
        self._lasts_s = lasts_s
        self._ends_at = math.inf
        self._repeats_at = math.inf
        self._first_end = math.inf
        self._turns = itertools.cycle(["traffic", "workload"])
        self._next_turn_at = 0.0

    def apply(self) -> None:
        self._begin()
        self._ends_at = LIVE.now() + self._lasts_s
        self._repeats_at = math.inf

    def provoke(self, workloads: WorkloadSet | None) -> bool:
        now = LIVE.now()
        if now >= self._ends_at:
            self.revert()
        elif now >= self._repeats_at:
            self.apply()
        if now < self._next_turn_at:
            return True
        self._next_turn_at = now + TURN_S
        if next(self._turns) == "traffic":
            return False
        is_node_away = self._ends_at != math.inf  # a write could hang, and delay its return
        if workloads is not None and workloads.must_wait() and not is_node_away:
            workloads.write_now()
        return True

    def receipts(self) -> Sequence[str]:
        is_over = LIVE.now() >= self._first_end + AFTERMATH_S
        return [f"{self.name} has happened"] if is_over else []

    def revert(self) -> None:
        if self._ends_at == math.inf:
            return
        self._ends_at = math.inf
        self._end()
        self._first_end = min(self._first_end, LIVE.now())
        self._repeats_at = LIVE.now() + REPEAT_AFTER_S
