"""The fault `Disaster`: back up data under load, lose it, and restore it."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.durations import format_duration
from straybit.chaos.faults.backup_run import Interruption
from straybit.chaos.faults.disaster_course import DisasterCourse
from straybit.chaos.faults.fault import Fault
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.site import Site
from straybit.chaos.workload.connections.store import DataWatch
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit_faults.flip import FlipIdError


class Disaster(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A backup before the trial's block, and the loss of all data and the restore at its end.

    `store` is a name in `backups` of x-straybit, which has the commands.
    With `"everything"`, all services lose their data, as if the machine were gone.
    The test runs on a copy of the application, which reaches no outside host.
    With `interrupt="kill"` or `"full disk"`, that happens in the middle of the backup.
    Its backup must then be good, or the command must fail and leave the last good one usable.
    With `keep_old=False`, the copy of the backup's folder is emptied first.
    """

    store: str
    interrupt: str | None = None
    keep_old: bool = True

    def bind(self, site: Site) -> list[Fault]:
        """Return the faults that back up the cluster's data, erase it and restore it.

        Raises FlipIdError if they are impossible.
        """
        if self.interrupt not in (None, *Interruption):
            choices = " or ".join(f'"{one}"' for one in Interruption)
            raise FlipIdError(f"{self}: `interrupt` must be {choices}")
        interruption = None if self.interrupt is None else Interruption(self.interrupt)
        fills_disk = interruption is Interruption.FULL_DISK
        drill = site.backups.drill(
            self.store, repr(self), keeps_old=self.keep_old, fills_disk=fills_disk
        )
        course = DisasterCourse(repr(self), drill, site, interruption)
        parts = [drill.nodes] if drill.is_whole else [(node,) for node in drill.nodes]
        losses = [_Lost(course, nodes) for nodes in parts]
        losses[0].own_probe = HealthProbe("healthcheck", drill.check_servers)
        return [_Backup(course, self.store), *losses]


class _Backup(Fault):
    """The first step of a backup-and-restore trial: a fault that only takes the backup.

    It does no lasting harm, but only proves something if the workload wrote while it ran.
    """

    is_disruptive = False
    needs_trial = needs_preparation = True

    def __init__(self, course: DisasterCourse, subject: str) -> None:
        self.name = course.name
        self.description = f"the backup of {subject}"
        self._course = course

    def prepare(self) -> None:
        self._course.drill.prepare()

    def enter(self, history: TrialHistory, watches: list[DataWatch]) -> None:
        self._course.enter(history, watches)

    def aim(self, workloads: WorkloadSet) -> None:
        self._course.workloads = workloads

    def apply(self) -> None:
        self._course.back_up()

    def receipts(self) -> Sequence[str]:
        record = self._course.record
        return [f"the backup took {format_duration(record.ended - record.began)}"]

    def revert(self) -> None:
        """Do nothing: taking a backup counts as a trial's fault, but leaves nothing to undo."""

    def describe_effect(self) -> str:
        if not (failures := ", and when ".join(dict.fromkeys(self._course.run.failures))):
            return ""
        restored = "The last good one" if self._course.record.later_failure else "A later one"
        return f"the backup rightly failed when {failures}. {restored} was restored"

    def explain_doubt(self) -> str:
        return self._course.run.doubt


class _Lost(Fault):
    """A fault that erases all data of some nodes, and restores it from a backup when it ends.

    Each node of a store gets its own fault, since a probe must notice each node's outage.
    """

    is_outage = halts = comes_last = has_parts = needs_trial = needs_preparation = True

    def __init__(self, course: DisasterCourse, nodes: tuple[str, ...]) -> None:
        self.name = course.name
        self.is_race = course.drill.is_whole
        self.description = "the loss of all data" + ("" if self.is_race else f" of {nodes[0]}")
        self.services = nodes
        self.examiners = (course.drill,)
        self._course = course

    def apply(self) -> None:
        self._course.lose()

    def receipts(self) -> Sequence[str]:
        return list(filter(None, map(self._course.receipts.get, self.services)))

    def revert(self) -> None:
        self.uncounted_s = self._course.restore()

    def explain_miss(self) -> str:
        names = ", ".join(self.services)
        return f"the volumes of {names} held no data. Check that it keeps its data there"

    def describe_effect(self) -> str:
        return ", ".join(self.receipts())
