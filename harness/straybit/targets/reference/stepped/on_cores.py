"""Stepped gossip cores on virtual time, on which campaigns run their trials."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import cast

from straybit.backends.stalls import HostWatch
from straybit.chaos.checkers.attribution import receiver_of
from straybit.environment import OwnBackend
from straybit.target import Exit, Notice
from straybit.targets.reference.beliefs import Beliefs
from straybit.targets.reference.receivers import notices_in
from straybit.targets.reference.stepped.cores import Cores
from straybit.targets.reference.stepped.script import STEPPED
from straybit_faults.flip import Link
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction
from straybit_nodes.gossip.messages import KIND_OF
from straybit_nodes.topology import Topology

SETTLE_TIMEOUT_S = 600.0
"""Time limit for everything that a step triggers, in virtual seconds."""


class CoreMembers(OwnBackend):
    """A cluster of `nodes` gossip cores whose timers are off.

    Implements the protocols `Members`, `Backend` and `Time`.
    """

    fronted = False

    def __init__(self, nodes: int = 3, *, defences: Iterable[str] = (), seed: int = 0) -> None:
        self.topology = Topology.gossip_only(nodes)
        self.links = self.topology
        self.seed = seed
        self.backend = self
        self.clock = self
        self.cores = Cores(self.topology, STEPPED, defences=defences, seed=seed, ticks=False)
        self.proxy = self.cores.proxies
        self.serials = itertools.count()

    def watch(self, link: Link, direction: Direction) -> None:
        """See Members."""
        self.cores.watched = str(link), direction
        self.cores.sent.clear()
        self.cores.log.clear()

    # Time, which only passes during a step

    def now(self) -> float:
        """See Time."""
        return self.cores.loop.time()

    def pause(self, seconds: float) -> None:
        """See Time."""

    def wait_until(
        self, done: Callable[[], bool], within_s: float, *, every_s: float = 0.0
    ) -> bool:
        """See Time."""
        return done()

    def watch_host(self) -> HostWatch:
        """See Backend."""
        return HostWatch(1.0, sleep=lambda _: True)

    # Steps

    def exchange(self, caller: str, peer: str) -> bool:
        """See Members."""
        self.cores.done.clear()
        self.cores.begin_exchange(caller, peer)
        self._settle()
        finished = self.cores.done
        return len(finished) == 1 and finished[0].error is None

    def heartbeat(self, name: str) -> None:
        """See Members."""
        self.cores.call(self.cores.hosts[name], lambda core, _: core.heartbeat())

    def kill(self, name: str) -> None:
        """See Members."""
        self.cores.kill(name)
        self._settle()

    def start(self, name: str) -> None:
        """See Members."""
        self.cores.start(name)
        self._settle()

    def _settle(self) -> None:
        if not self.cores.loop.run_until(self.now() + SETTLE_TIMEOUT_S):
            raise RuntimeError(
                f"the cores did not become idle within {SETTLE_TIMEOUT_S:g} virtual seconds"
            )

    # Observations

    def server(self, service: str) -> str:
        """See Backend."""
        return service

    def away(self) -> tuple[str, ...]:
        """See Backend."""
        return ()

    def doubts(self) -> tuple[str, ...]:
        """See Backend. Always empty, because every trial has new cores."""
        return ()

    def exits(self) -> tuple[Exit, ...]:
        """See Backend. Always empty, because exceptions in node code propagate to the caller."""
        return ()

    def views(self) -> Mapping[str, Beliefs]:
        """See Members."""
        # A core's entries have the same fields as `beliefs.Entry`.
        # Converting them would take as long as the exchange itself.
        return {
            name: cast("Beliefs", dict(host.core.view.entries))
            for name, host in self.cores.hosts.items()
            if host.up
        }

    def marked(self) -> Mapping[str, frozenset[str]]:
        """See Members."""
        return {
            name: frozenset(host.core.jobs.marks)
            for name, host in self.cores.hosts.items()
            if host.up
        }

    def silent(self) -> tuple[str, ...]:
        """See Members. Always empty, because a core never blocks."""
        return ()

    def came(self) -> Mapping[str, int]:
        """See Members."""
        return Counter(KIND_OF[type(message)] for message, _ in self.cores.sent)

    def felt(self, receipt: Receipt) -> float | None:
        """See Members."""
        receiver = self.cores.hosts[receiver_of(receipt)]
        return receiver.frames.get(receipt.crc or "")

    def notices(self) -> list[Notice]:
        """See Members."""
        notices = notices_in(self.cores.log, is_sure=True)
        self.cores.log = []
        return notices
