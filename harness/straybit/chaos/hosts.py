"""Kill, pause and restart the services of any cluster, and disturb their disks and clocks."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from typing import Protocol, TypeVar

import msgspec

from straybit.backends import BackendError, StillRunningError
from straybit.chaos.errors import InvalidTrial, Retry
from straybit.chaos.faults.fault import Fault, FaultLog
from straybit.chaos.faults.host_faults import (
    HostFault,
    HostReceipt,
    Kill,
    Pause,
    Restart,
    StorageControl,
    StorageFault,
    apply_fault,
    heal,
)
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives

F = TypeVar("F", bound=HostFault)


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


class UnappliedFaultError(InvalidTrial, BackendError):
    """The machine failed to apply a fault, which says nothing about the system."""


@contextmanager
def _invalid_if_unapplied(fault: Fault, undo: Callable[[], None]) -> Iterator[None]:
    """Undo what a failed attempt may have left: a pending signal, or some paused replicas."""
    try:
        yield
    except StillRunningError as error:
        with suppress(BackendError):  # an engine refuses to resume what it has not paused
            undo()
        message = f"INVALID: {fault.name} could not be applied: {error}"
        raise UnappliedFaultError(message, retry=Retry.AGAIN) from error


class _DirectHosts:
    """`Hosts` that act at once and record nothing. `waits` says whether a restart waits."""

    def __init__(self, machines: Machines, waits: Callable[[], bool]) -> None:
        self._machines = machines
        self._waits = waits
        self.controls: dict[str, StorageControl] = {}

    def control(self, name: str) -> StorageControl:
        return self.controls[name]

    def kill(self, name: str) -> None:
        self._machines.kill(name)

    def pause(self, name: str) -> None:
        self._machines.pause(name)

    def unpause(self, name: str) -> None:
        self._machines.unpause(name)

    def restart(self, name: str) -> None:
        self._machines.stop(name)
        self._machines.start(name, wait=self._waits())


class _FaultOnHost(Fault):
    """One `HostFault`. Its receipt is also passed to `keep`."""

    def __init__(
        self, fault: HostFault, hosts: _DirectHosts, keep: Callable[[HostReceipt], None]
    ) -> None:
        self.name = repr(fault)
        self.services = (fault.host,)
        self.is_outage = not isinstance(fault, StorageFault)
        if self.is_outage:
            kind = "pause" if isinstance(fault, Pause) else "outage"
            self.description = f"the {kind} of {fault.host}"
        self._fault = fault
        self._hosts = hosts
        self._keep = keep
        self._changes: list[str] = []

    def apply(self) -> None:
        with _invalid_if_unapplied(self, self.revert):
            receipt = apply_fault(self._hosts, self._fault)
        self._changes.append(f"{self._fault.host}: {receipt.before} became {receipt.after}")
        self._keep(receipt)

    def receipts(self) -> list[str]:
        return self._changes

    def revert(self) -> None:
        heal(self._hosts, self._fault)


class _Stop(Fault):
    """An ordinary stop. In a trial, it is the `Restart`, whose recovery must be watched."""

    is_outage = True
    comes_last = True

    def __init__(self, service: str, machines: Machines) -> None:
        self.name = repr(Restart(service))
        self.description = f"the outage of {service}"
        self.services = (service,)
        self._service = service
        self._machines = machines
        self._changes: list[str] = []

    def apply(self) -> None:
        with _invalid_if_unapplied(self, self._restart):
            self._machines.stop(self._service)
        self._changes.append(f"{self._service} has stopped")

    def _restart(self) -> None:
        self._machines.stop(self._service)
        self.revert()

    def receipts(self) -> list[str]:
        return self._changes

    def revert(self) -> None:
        self._machines.start(self._service, wait=False)


class ClusterHosts:
    """Applies host faults through `machines`. Methods raise FlipIdError for an unknown service.

    A group can be killed, paused and restarted, too.
    `receipts` has those of all faults from `bind` and `inject`.
    """

    def __init__(
        self, machines: Machines, log: FaultLog, groups: Mapping[str, Collection[str]]
    ) -> None:
        self._groups = groups
        self._machines = machines
        self._log = log
        self._is_timed = False
        self.receipts: list[HostReceipt] = []

    def bind(self, fault: HostFault) -> list[Fault]:
        """Return the faults for a trial. Raises FlipIdError if the cluster cannot have them."""
        return list(map(self._bind_one, self._on_each_member(fault)))

    def _bind_one(self, fault: HostFault) -> Fault:
        if isinstance(fault, Restart):
            return _Stop(self._checked(fault.host), self._machines)
        return _FaultOnHost(fault, self._hosts_for(fault, lambda: False), self.receipts.append)

    @contextmanager
    def inject(self, fault: HostFault) -> Iterator[HostReceipt]:
        """Apply a fault for the duration of the block."""
        if not isinstance(fault, HostFault):
            raise FlipIdError(
                f"{fault!r} is not a host fault, such as Kill or Pause; pass it to cluster.trial"
            )
        if isinstance(fault, Restart):  # it is over before the block
            self.restart(fault.host)
            self.receipts.append(HostReceipt(fault, time.monotonic(), "running", "running"))
            yield self.receipts[-1]
            return
        faults = self._on_each_member(fault)
        with ExitStack() as stack:
            for member in faults:
                hosts = self._hosts_for(member, lambda: self._waits_for(faults))
                on_host = _FaultOnHost(member, hosts, self.receipts.append)
                stack.enter_context(self._log.lasting(on_host))
            yield self.receipts[-1]

    def _waits_for(self, members: Collection[object]) -> bool:
        """Return whether a start waits. One of a group may not be ready without the others."""
        return not self._is_timed and len(members) == 1

    def _members(self, name: str) -> list[str]:
        if name in self._groups and name not in self._machines.names():
            return list(self._groups[name])
        return [self._checked(name)]

    def _on_each_member(self, fault: F) -> list[F]:
        if isinstance(fault, StorageFault):
            return [fault]
        return [msgspec.structs.replace(fault, host=name) for name in self._members(fault.host)]

    def _hosts_for(self, fault: HostFault, waits: Callable[[], bool]) -> _DirectHosts:
        hosts = _DirectHosts(self._machines, waits)
        if isinstance(fault, StorageFault):
            hosts.controls[fault.host] = self._machines.storage_control(fault)
        self._checked(fault.host)
        return hosts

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

    def interrupt(self, fault: Kill | Pause) -> None:
        """Kill or pause a service until `restart` or `unpause`."""
        faults = self._on_each_member(fault)
        with self._all_or_none():
            for member in faults:
                hosts = self._hosts_for(member, lambda: self._waits_for(faults))
                self._log.apply(_FaultOnHost(member, hosts, lambda _: None))

    @contextmanager
    def _all_or_none(self) -> Iterator[None]:
        """Revert the faults of the block if one of them cannot be applied."""
        earlier = set(self._log.active)
        try:
            yield
        except UnappliedFaultError:
            for fault in tuple(self._log.active):
                if fault not in earlier:
                    self._log.revert(fault)
            raise

    def stop(self, name: str) -> None:
        """Stop a service in the ordinary way, whatever its state."""
        if self._outages_of(self._checked(name)):
            self._machines.stop(name)
        else:
            self._log.apply(_Stop(name, self._machines))

    def restart(self, name: str) -> None:
        """Stop a service and start it again. The fault ends when the service is told to start."""
        members = self._members(name)
        with self._all_or_none():
            for member in members:
                self.stop(member)
        for member in members:
            self._end_outages(member)
        for member in members:
            self._machines.start(member, wait=self._waits_for(members))

    def unpause(self, name: str) -> None:
        """Resume a paused service."""
        for member in self._members(name):
            self._end_outages(member)
            self._machines.unpause(member)

    def _outages_of(self, name: str) -> list[Fault]:
        active = tuple(self._log.active)
        on_hosts = [fault for fault in active if isinstance(fault, _FaultOnHost | _Stop)]
        return [fault for fault in on_hosts if fault.is_outage and name in fault.services]

    def _end_outages(self, name: str) -> None:
        for fault in self._outages_of(name):
            self._log.end(fault)

    def _checked(self, name: str) -> str:
        names = self._machines.names()
        if name not in names:
            suggestion = suggest_alternatives(name, names, "there are")
            raise FlipIdError(f"there is no service {name!r}; {suggestion}")
        return name
