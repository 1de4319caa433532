"""Host faults: a slow, full or corrupted disk, a wrong clock, or an interrupted process.

In the model of S3, slow and full disks and wrong clocks are simulated inside the node's process,
so they also end with that process.
"""

from __future__ import annotations

import time
from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import msgspec
from typing_extensions import override

from straybit.backends import BackendError, StillRunningError
from straybit.chaos.errors import InvalidTrial, Retry
from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.no_space import NoSpace
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.records import ProbeResult
from straybit.chaos.site import Site


class SlowDisk(msgspec.Struct, frozen=True, tag=True):
    """A slow disk: every read and write of a file takes `delay_ms` longer."""

    host: str
    delay_ms: int

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that slows a node's disk. Raises FlipIdError if that is impossible."""
        disk = site.disks.control(self.host, "SlowDisk").disk
        return [_Setting(self, site, partial(disk, delay_ms=self.delay_ms), undo=disk)]


class FullDisk(msgspec.Struct, frozen=True, tag=True):
    """A full disk: only `free` more bytes of data fit on it.

    With a compose file, this fills each volume of a node or a group.
    """

    host: str
    free: int = 0

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that fills a node's disk. Raises FlipIdError if that is impossible."""
        if site.disks.are_real:
            return [NoSpace(repr(self), self.host, self.free, site)]
        disk = site.disks.control(self.host, "FullDisk").disk
        return [_Setting(self, site, partial(disk, free=self.free), undo=disk)]


class WrongClock(msgspec.Struct, frozen=True, tag=True):
    """A wrong clock: it is `offset_s` ahead, or behind if negative."""

    host: str
    offset_s: int

    def bind(self, site: Site) -> list[Fault]:
        """Return the fault that sets a node's clock to a wrong time.

        Raises FlipIdError if that is impossible.
        """
        clock = site.disks.control(self.host, "WrongClock").clock
        return [_Setting(self, site, partial(clock, self.offset_s), undo=partial(clock, 0))]


class Kill(msgspec.Struct, frozen=True, tag=True):
    """A process that is killed as by SIGKILL, or a whole group at one instant."""

    host: str

    def bind(self, site: Site) -> list[Fault]:
        """Return a fault that kills the node, for each node of the named service or group.

        Raises FlipIdError for an unknown name.
        """
        return [_Killed(Kill(node), site) for node in site.members(self.host)]


class Pause(msgspec.Struct, frozen=True, tag=True):
    """A suspended process, or a group of them; its connections stay open."""

    host: str

    def bind(self, site: Site) -> list[Fault]:
        """Return a fault that pauses the node, for each node of the named service or group.

        Raises FlipIdError for an unknown name.
        """
        return [_Paused(Pause(node), site) for node in site.members(self.host)]


class Restart(msgspec.Struct, frozen=True, tag=True):
    """A process that is stopped and started again with the same data."""

    host: str

    def bind(self, site: Site) -> list[Fault]:
        """Return a fault that restarts the node, for each node of the named service or group.

        Raises FlipIdError for an unknown name.
        """
        return [CleanStop(Restart(node), site) for node in site.members(self.host)]


StorageFault = BitRot | SlowDisk | FullDisk | WrongClock
"""The faults that only a storage node can have."""
HostFault = StorageFault | Kill | Pause | Restart


class HostReceipt(msgspec.Struct, frozen=True):
    """Proof that a fault was applied to a node, with the affected value before and after.

    `at` is on the monotonic clock.
    """

    fault: HostFault
    at: float
    before: Any
    after: Any


class UnappliedFaultError(InvalidTrial, BackendError):
    """An error for a fault that could not be applied. It says nothing about the tested system."""


class _OnHost(Fault):
    """The base class of the faults that hit one service."""

    def __init__(self, value: HostFault, site: Site) -> None:
        self.name = repr(value)
        self.services = (value.host,)
        self._value = value
        self._node = value.host
        self._site = site
        self._changes: list[str] = []

    def receipts(self) -> list[str]:
        return self._changes

    def _keep_receipt(self, before: object, after: object) -> None:
        self._changes.append(f"{self._node}: {before} became {after}")
        self._site.receipts.append(HostReceipt(self._value, time.monotonic(), before, after))


class _Setting(_OnHost):
    """A fault that changes a setting of a node's disk or clock, and later undoes that."""

    def __init__(
        self,
        value: HostFault,
        site: Site,
        change: Callable[[], Mapping[str, Any]],
        *,
        undo: Callable[[], object],
    ) -> None:
        super().__init__(value, site)
        self._change = change
        self._undo = undo

    def apply(self) -> None:
        changed = self._change()
        self._keep_receipt(changed["before"], changed["after"])

    def revert(self) -> None:
        self._undo()


class _Outage(_OnHost):
    """The base class of the faults during which a service does not run."""

    is_outage = True
    halts = True
    _noun = "outage"
    _partial_failure: type[BackendError] = StillRunningError
    """The type of error after which some nodes may be down, or have a pending signal."""

    def __init__(self, value: HostFault, site: Site) -> None:
        super().__init__(value, site)
        self.description = f"the {self._noun} of {value.host}"
        self._machines = site.machines
        self._instance = ""

    def can_begin_with(self, other: Fault) -> bool:
        return type(other) is type(self)

    def apply(self) -> None:
        self.apply_with(())

    def apply_with(self, others: Sequence[Fault]) -> None:
        outages = [fault for fault in (self, *others) if isinstance(fault, _Outage)]
        by_node = {outage._node: outage for outage in outages}
        for outage in outages:
            outage._instance = self._site.instance_of(outage._node)
        try:
            self._interrupt(list(by_node))
        except self._partial_failure as error:
            for outage in sorted(by_node.values(), key=_Outage._start_rank):
                outage._try_revert()
            if not isinstance(error, StillRunningError):
                raise
            message = f"{self.name} could not be applied: {error}"
            raise UnappliedFaultError(message, retry=Retry.AGAIN) from error
        for outage in outages:
            outage._note_effect()
        for outage in outages:
            outage._look_for_symptom()

    def _start_rank(self) -> tuple[int, ...]:
        return tuple(self._site.start_rank(self._node))

    def _try_revert(self) -> None:
        """Try to revert a kill, pause or stop that has only partly worked, and ignore errors.

        A container engine refuses to resume what it has not paused, or to start what is gone.
        """
        with suppress(BackendError, InvalidTrial):
            self.revert()

    def _look_for_symptom(self) -> None:
        now = self._site.clock.now()
        if failure := self._site.probe_node(self._node):
            problem = Problem(ProblemKind.UNHEALTHY, failure, self._node)
            self.first_symptom = ProbeResult("healthy", now, now, (problem,))

    def is_superseded(self) -> bool:
        return self._site.instance_of(self._node) != self._instance

    def revert(self) -> None:
        self._resume(wait=False)

    def revert_and_wait(self) -> None:
        self._resume(wait=True)

    @abstractmethod
    def _interrupt(self, nodes: Sequence[str]) -> None: ...

    @abstractmethod
    def _note_effect(self) -> None: ...

    def _resume(self, *, wait: bool) -> None:
        self._machines.terminate(self._node)
        self._machines.start(self._node, wait=wait)


class _Killed(_Outage):
    is_crash = True
    _partial_failure = BackendError

    def _interrupt(self, nodes: Sequence[str]) -> None:
        self._machines.kill(*nodes)

    def _note_effect(self) -> None:
        self._keep_receipt("running", "killed")


class _Paused(_Outage):
    _noun = "pause"

    def _interrupt(self, nodes: Sequence[str]) -> None:
        self._machines.pause(*nodes)

    def _note_effect(self) -> None:
        self._keep_receipt("running", "paused")

    def _resume(self, *, wait: bool) -> None:
        self._machines.unpause(self._node)


class CleanStop(_Outage):
    """A fault that stops a service gracefully, and only kills it if that takes too long."""

    comes_last = True
    _how_killed = ""

    def can_begin_with(self, other: Fault) -> bool:
        """Return False: graceful stops cannot begin at one instant, as each takes its own time."""
        return False

    def _interrupt(self, nodes: Sequence[str]) -> None:
        for node in nodes:
            self._machines.terminate(node)

    def _note_effect(self) -> None:
        self._changes.append(f"{self._node} has stopped")
        self._how_killed = self._site.maintenance.describe_stop(self._node)
        if examiner := self._site.maintenance.examine_stop(self._node):
            self.examiners = (*self.examiners, examiner)

    @override
    def describe_effect(self) -> str:
        return self._how_killed
