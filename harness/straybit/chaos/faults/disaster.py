"""A store is backed up under load, loses all its data, and is restored with the user's commands."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

import msgspec

from straybit.chaos.backups import Drill
from straybit.chaos.durations import format_duration
from straybit.chaos.errors import CommandError, InvalidTrial, UnsupportedError
from straybit.chaos.faults.backup_run import BackupRun, Interruption
from straybit.chaos.faults.fault import Fault
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.site import Site
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import DataWatch
from straybit.chaos.workload.once.backups import BackupFollower
from straybit.chaos.workload.recorder import next_event
from straybit.chaos.workload.values import digits_of
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.waiting import waiting_for
from straybit_faults.flip import FlipIdError

AFTERMATH_S = 1.0
"""How long the workload goes on after the backup, at least."""


class Disaster(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A backup before the trial's block, and the loss of all data and the restore at its end.

    `store` is a name in `backups` of x-straybit, which has the commands.
    The test runs on a copy of the application, which reaches no outside host.
    With `interrupt="kill"` or `"full disk"`, that happens in the middle of the backup.
    The command must then fail, or its backup be good.
    With `keep_old=False`, the copy of the backup's folder is emptied first.
    """

    store: str
    interrupt: str | None = None
    keep_old: bool = True

    def bind(self, site: Site) -> list[Fault]:
        """Return its effects on a cluster. Raises FlipIdError if that cannot have them."""
        if self.interrupt not in (None, *Interruption):
            choices = " or ".join(f'"{one}"' for one in Interruption)
            raise FlipIdError(f"{self}: `interrupt` must be {choices}")
        fills_disk = self.interrupt == Interruption.FULL_DISK
        drill = site.backups.drill(
            self.store, repr(self), keeps_old=self.keep_old, fills_disk=fills_disk
        )
        course = _Course(self, drill, site)
        return [_Backup(course), *(_Lost(course, node) for node in drill.nodes)]


class _Course:
    """The steps of one disaster. `record` is in the layout of the store's workload."""

    workloads: WorkloadSet
    record: BackupRecord

    def __init__(self, value: Disaster, drill: Drill, site: Site) -> None:
        self.value = value
        self.drill = drill
        self.receipts: dict[str, str] = {}
        self._site = site
        self._leader = drill.nodes[0]
        self._is_lost = self._is_restored = False

    @cached_property
    def _workload(self) -> BackupFollower:
        nodes = set(self.drill.nodes)
        hit = [one for one in self.workloads if not nodes.isdisjoint(one.store.nodes)]
        followers = BackupFollower.among(hit)
        if len(hit) != 1 or not followers or not nodes.issuperset(hit[0].store.nodes):
            raise UnsupportedError(
                f"{self.value} needs all nodes of one store of keys, rows or objects, "
                "and no `workload`. It cannot judge the messages of a broker"
            )
        return followers[0]

    @property
    def _watches(self) -> list[DataWatch]:
        name = self._workload.store.name
        return [watch for watch in self.workloads.data_watches if watch.store == name]

    def _find_leader(self) -> str:
        if self._workload.store.nodes_with(Kind.LEADER):
            self._leader = self._site.leader(self.drill.nodes)
        return self._leader

    def back_up(self) -> BackupRun:
        run = BackupRun(self.drill, self._workload, self.workloads, self._find_leader)
        interrupt = self.value.interrupt
        self.record = run.take(None if interrupt is None else Interruption(interrupt))
        self._workload.layout.backup = self.record
        return run

    def lose(self) -> None:
        """The workload then rests until the restore has ended, since it would get in its way."""
        if self._is_lost:
            return
        self._is_lost = True
        clock, record = self._workload.clock, self.record
        clock.pause(max(0.0, record.ended + AFTERMATH_S - clock.now()))
        for watch in self._watches:
            watch.keep_resting()
        record.archive = self.drill.describe_archive()
        self.drill.halt()
        self.workloads.stop()
        record.folder = self.drill.inspect_folder()
        self.receipts, record.survivors = self.drill.lose_data(digits_of(self._workload.values.run))

    def restore(self) -> None:
        if self._is_restored:
            return
        self._is_restored = True
        with waiting_for("the restore"):
            failure = self.drill.restore(self._leader, inspect_empty=self._inspect_empty)
        if self.record.survivors and failure:
            raise InvalidTrial(f"data survived the disaster: {self.record.survivors}")
        if failure:
            raise CommandError("\n".join([failure, *self._describe_circumstances()]))
        self.record.restored_event = next_event()
        for workload in self.workloads:
            if workload.layout.is_application:
                workload.layout.excused_until = self.record.restored_event
        self.workloads.start()

    def _describe_circumstances(self) -> list[str]:
        lines = [f"Before that, {'; '.join(self.receipts.values())}."] if self.receipts else []
        if self.record.interruption:
            lines.append(f"The backup had reported a success, although {self.record.interruption}.")
        return lines

    def _inspect_empty(self) -> None:
        """A script of the image's first start may create some of the user's data again."""
        self.record.survivors = self._workload.follow_backup().describe_survivors()
        self.record.own_losses = sum(watch.inspect_empty() for watch in self._watches)


class _Backup(Fault):
    """It harms nothing that outlasts it, but it needs a receipt: a load that has overlapped it."""

    is_disruptive = False
    needs_trial = needs_preparation = True

    def __init__(self, course: _Course) -> None:
        self.name = repr(course.value)
        self.description = f"the backup of {course.value.store}"
        self._course = course
        self._has_workload = False
        self._run: BackupRun | None = None

    def prepare(self) -> None:
        self._course.drill.prepare()

    def aim(self, workloads: WorkloadSet) -> None:
        self._course.workloads = workloads
        self._has_workload = True

    def apply(self) -> None:
        if not self._has_workload:
            raise UnsupportedError(f"{self.name} needs a workload; add `stores` to x-straybit")
        self._run = self._course.back_up()

    def receipts(self) -> Sequence[str]:
        record = self._course.record
        return [f"the backup took {format_duration(record.ended - record.began)}"]

    def revert(self) -> None:
        """The backup has ended long ago."""

    def describe_effect(self) -> str:
        if self._run is None or not self._run.failures:
            return ""
        failures = ", and when ".join(self._run.failures)
        return (
            f"the backup rightly failed when {failures}. A later backup was restored, "
            "so this does not show that a failed one leaves the last good one usable"
        )

    def explain_doubt(self) -> str:
        return self._run.doubt if self._run else ""


class _Lost(Fault):
    """One node's part. Each has its own, since each needs its own symptom."""

    is_outage = halts = comes_last = has_parts = needs_trial = needs_preparation = True

    def __init__(self, course: _Course, node: str) -> None:
        self.name = repr(course.value)
        self.description = f"the loss of all data of {node}"
        self.services = (node,)
        self._course = course
        self._node = node

    def apply(self) -> None:
        self._course.lose()

    def receipts(self) -> Sequence[str]:
        return list(filter(None, [self._course.receipts.get(self._node)]))

    def revert(self) -> None:
        self._course.restore()

    def explain_miss(self) -> str:
        return f"the volumes of {self._node} held no data. Check that it keeps its data there"

    def describe_effect(self) -> str:
        return "".join(self.receipts())
