"""The clock of the simulator, which waits and runs concurrent work on virtual time."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from straybit.backends.clock import Clock
from straybit.backends.stalls import HostWatch
from straybit.backends.virtual.loop import VirtualLoop
from straybit.backends.virtual.tasks import Tasks, VirtualEvent, VirtualWorkers
from straybit_faults.client import ProxyServer
from straybit_nodes.topology import GENERATION


class SimClock(Clock):
    """Virtual time, which continues from one cluster of a backend to the next."""

    def __init__(self) -> None:
        self.tasks = Tasks(VirtualLoop())  # type: ignore[abstract]  # unused loop methods are not implemented

    def now(self) -> float:
        """See Clock."""
        return self.tasks.loop.time()

    def pause(self, seconds: float) -> None:
        """See Clock."""
        self.tasks.pause(seconds)

    def date(self) -> datetime:
        """Return the virtual date, which starts on 2008-07-20."""
        return datetime.fromtimestamp(GENERATION, UTC) + timedelta(seconds=self.now())

    def event(self) -> VirtualEvent:
        """See Clock."""
        return VirtualEvent(self.tasks)

    def workers(self, size: int, name: str) -> VirtualWorkers:
        """See Clock."""
        return VirtualWorkers(self.tasks, size)

    def watch_host(self, stall_s: float, proxy: ProxyServer | None = None) -> HostWatch:
        """Return an inactive watch: if the machine stalls, virtual time stops too."""
        return HostWatch(stall_s, sleep=lambda _: True)
