"""The faults that a test begins and ends by itself, outside the plan of a trial."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial

from straybit.chaos.errors import InvalidTrial
from straybit.chaos.faults.fault import Fault, FaultLog, group_by_instant
from straybit.chaos.faults.host_faults import (
    HostReceipt,
    Kill,
    Pause,
    Restart,
    UnappliedFaultError,
)
from straybit.chaos.history.records import FaultPeriod
from straybit.chaos.site import Site


class ManualFaults:
    """Applies and records the faults that a test starts directly, as with `cluster.kill`.

    Methods raise FlipIdError for an unknown service or group.
    """

    def __init__(self, site: Site, log: FaultLog) -> None:
        self._site = site
        self._machines = site.machines
        self._log = log
        self._is_timed = False

    @contextmanager
    def lasting(self, faults: Sequence[Fault]) -> Iterator[None]:
        """Apply faults for the duration of a `with` block.

        Raises InvalidTrial if one of them gets no receipt.
        """
        if all(fault.comes_last for fault in faults):  # a restart is over before the block
            nodes = [node for fault in faults for node in fault.services]
            self._restart(nodes)
            receipt = partial(HostReceipt, at=time.monotonic(), before="running", after="running")
            self._site.receipts += [receipt(Restart(node)) for node in nodes]
            yield
            return

        def revert(fault: Fault) -> None:
            self._log.revert(fault, wait=self._waits_for(faults))

        periods: dict[Fault, FaultPeriod] = {}
        with ExitStack() as undo:
            for group in group_by_instant(faults):
                for fault in group:
                    fault.prepare()
                periods |= self._log.apply_together(group)
                for fault in group:
                    undo.callback(revert, fault)
            yield
        for fault, period in periods.items():
            period.receipts = tuple(fault.receipts())
            if not period.receipts:
                raise InvalidTrial(fault.explain_miss())

    @contextmanager
    def timed(self) -> Iterator[None]:
        """Make restarts in a `with` block return at once, so that a recovery is timed accurately.

        Probes will tell when the services are ready.
        The container engine checks a container's health only every few seconds, and waiting for
        that would add to the recovery time.
        """
        was_timed = self._is_timed
        self._is_timed = True
        try:
            yield
        finally:
            self._is_timed = was_timed

    def _waits_for(self, members: Collection[object]) -> bool:
        """Return whether `cluster.restart` should block until the given nodes are ready.

        It does so only for a single node, and not while a recovery is being timed.
        A member of a group may not become ready without the other members.
        """
        return not self._is_timed and len(members) == 1

    def begin(self, *values: Kill | Pause | Restart) -> None:
        """Kill, pause or stop services, until the test calls `restart` or `unpause`."""
        without_receipts = replace(self._site, receipts=[])
        faults = [fault for value in values for fault in value.bind(without_receipts)]
        self._site.require_described(name for fault in faults for name in fault.services)
        with self._all_or_none():
            for group in group_by_instant(faults):
                self._log.apply_together(group)

    @contextmanager
    def _all_or_none(self) -> Iterator[None]:
        """Revert all faults begun in a `with` block if one of them cannot be applied."""
        earlier = set(self._log.active)
        try:
            yield
        except UnappliedFaultError:
            for fault in tuple(self._log.active):
                if fault not in earlier:
                    self._log.revert(fault)
            raise

    def terminate(self, node: str) -> None:
        """Stop a service gracefully, even if a fault has already paused or killed it."""
        if self._outages_of(node):
            self._machines.terminate(node)
        else:
            self.begin(Restart(node))

    def restart(self, name: str) -> None:
        """Stop a service and start it again.

        Its outage counts as ended as soon as it is told to start.
        """
        self._restart(self._site.members(name))

    def _restart(self, nodes: Sequence[str]) -> None:
        with self._all_or_none():
            for node in nodes:
                self.terminate(node)
        for node in nodes:
            self._end_outages(node)
        for node in nodes:
            self._machines.start(node, wait=self._waits_for(nodes))

    def unpause(self, name: str) -> None:
        """Resume a paused service."""
        for node in self._site.members(name):
            self._end_outages(node)
            self._machines.unpause(node)

    def _outages_of(self, node: str) -> list[Fault]:
        active = tuple(self._log.active)
        return [fault for fault in active if fault.halts and node in fault.services]

    def _end_outages(self, node: str) -> None:
        for fault in self._outages_of(node):
            self._log.end(fault)
