"""Kill, pause and restart the services of any cluster, and record when each fault ends."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager, nullcontext
from typing import Protocol

from straybit.chaos.host_faults import (
    HostFault,
    HostReceipt,
    StorageControl,
    StorageFault,
    inject_host_fault,
)
from straybit.chaos.timeline import FaultTimeline
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives


class Machines(Protocol):
    """What a kind of target can do to its services. Methods raise BackendError and ValueError."""

    def names(self) -> Collection[str]:
        """Return the names of all services."""

    def storage_control(self, fault: StorageFault) -> StorageControl:
        """Return the disk and clock that a fault needs. Raises FlipIdError if there are none."""

    def kill(self, name: str) -> None:
        """Kill a service, and wait until it has exited."""

    def stop(self, name: str) -> None:
        """Ask a service to exit if it is running, and wait until it has."""

    def start(self, name: str, *, wait: bool) -> None:
        """Start a stopped service. Unless `wait` is true, it need not be ready afterwards."""

    def pause(self, name: str) -> None:
        """Suspend a service."""

    def unpause(self, name: str) -> None:
        """Resume a paused service."""


class ClusterHosts:
    """Applies host faults through `machines`. Methods raise FlipIdError for an unknown service.

    `receipts` has those of all faults that were applied with `inject`.
    """

    def __init__(self, machines: Machines, timeline: FaultTimeline) -> None:
        self._machines = machines
        self._timeline = timeline
        self._controls: dict[str, StorageControl] = {}
        self._is_timed = False
        self.receipts: list[HostReceipt] = []

    def check(self, fault: HostFault) -> None:
        """Raise FlipIdError if the cluster cannot have this fault."""
        if not isinstance(fault, HostFault):
            raise FlipIdError(
                f"{fault!r} is not a host fault, such as Kill or Pause; pass it to cluster.trial"
            )
        if isinstance(fault, StorageFault):
            self._controls[fault.host] = self._machines.storage_control(fault)
        self._check_name(fault.host)

    @contextmanager
    def inject(self, fault: HostFault) -> Iterator[HostReceipt]:
        """Apply a fault for the duration of the block."""
        self.check(fault)
        # The other faults go through `kill`, `pause` and `restart`, which record them.
        is_storage_fault = isinstance(fault, StorageFault)
        recorded = self._timeline.lasting(repr(fault)) if is_storage_fault else nullcontext()
        with inject_host_fault(self, fault) as receipt, recorded:
            self.receipts.append(receipt)
            yield receipt

    @contextmanager
    def timed(self) -> Iterator[None]:
        """Let restarts in the block return at once, because probes will tell when they are done.

        An engine checks a container's health only every few seconds.
        Waiting for that would add to the time of the recovery.
        """
        was_timed = self._is_timed
        self._is_timed = True
        try:
            yield
        finally:
            self._is_timed = was_timed

    def control(self, name: str) -> StorageControl:
        """See Hosts. Call `check` first."""
        return self._controls[name]

    def kill(self, name: str) -> None:
        """See Hosts."""
        self._check_name(name)
        self._machines.kill(name)
        self._begin(_outage(name))

    def stop(self, name: str) -> None:
        """Stop a service in the ordinary way, whatever its state."""
        self._check_name(name)
        self._machines.stop(name)
        self._begin(_outage(name))

    def restart(self, name: str) -> None:
        """See Hosts. The fault ends when the service is told to start."""
        self.stop(name)
        self._end(_pause(name))
        self._end(_outage(name))
        self._machines.start(name, wait=not self._is_timed)

    def pause(self, name: str) -> None:
        """See Hosts."""
        self._check_name(name)
        self._machines.pause(name)
        self._begin(_pause(name))

    def unpause(self, name: str) -> None:
        """See Hosts."""
        self._check_name(name)
        self._end(_pause(name))
        self._machines.unpause(name)

    def _begin(self, fault: str) -> None:
        if not self._timeline.is_active(fault):
            self._timeline.begin(fault)

    def _end(self, fault: str) -> None:
        if self._timeline.is_active(fault):
            self._timeline.end(fault)

    def _check_name(self, name: str) -> None:
        names = self._machines.names()
        if name not in names:
            suggestion = suggest_alternatives(name, names, "there are")
            raise FlipIdError(f"there is no service {name!r}; {suggestion}")


def _outage(name: str) -> str:
    return f"the outage of {name}"


def _pause(name: str) -> str:
    return f"the pause of {name}"
