"""The interface of every fault, and the log through which faults are applied."""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext

from straybit.chaos.disks import FileDamage
from straybit.chaos.examiner import Examiner
from straybit.chaos.history.records import FaultPeriod, ProbeResult, TrialHistory
from straybit.chaos.instruments import HealthProbe, InstrumentedSystem
from straybit.chaos.workload.connections.store import DataWatch
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.target import Time
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt

MAX_PERIODS = 1_000
"""How many faults a log remembers."""


class Fault(ABC):
    """The base class of faults: something that goes wrong once in a running system."""

    name: str
    """The fault as a test writes it, such as `Pause(host='db')`, or the id of a flip."""
    kind = ""
    """The name with which a test creates the fault, such as `Pause`. Binding a value sets this."""
    description = ""
    """The fault in a sentence, such as `the pause of db`. The default is its name."""
    services: tuple[str, ...] = ()
    """The services that the fault hits. Damage in any other service has spread."""
    links: tuple[str, ...] = ()
    """The links on which a trial must send traffic until there is a receipt."""
    is_disruptive = True
    """Whether nodes may rightly see each other differently because of the fault."""
    is_outage = False
    """Whether the fault takes `services` away.

    A recovery is only timed if a probe has noticed that.
    """
    halts = False
    """Whether `services` stop running, so that a restart ends the fault."""
    is_crash = False
    """Whether `services` stop without warning, so that writes in progress can be lost."""
    is_slow_to_apply = False
    """Whether `services` stay down while straybit simulates an event that really is instant."""
    is_race = False
    """Whether `services` start in no order, so that one may exit until it is restarted."""
    only_delays = False
    """Whether the fault only delays messages, so that nobody needs to read them."""
    is_control = False
    """Whether the fault is a control, which goes through every step but changes nothing."""
    comes_last = False
    """Whether a trial applies the fault at the end of its block, instead of at the beginning."""
    ends_at_once = False
    """Whether a trial ends the fault right after it began, unless its step has a duration."""
    takes_turns = False
    """Whether the fault is one of a series, each of which awaits the recovery from the last."""
    has_parts = False
    """Whether the fault is a further part of the one before it, and shares its name."""
    changes_members = False
    """Whether the fault's service joins or leaves the cluster for good."""
    migrates = False
    """Whether the fault starts other images or settings, which may move the data.

    This is known once the fault is bound.
    """
    selects_messages = False
    """Whether the fault waits for a particular message, which the workload must not send."""

    needs_trial = False
    """Whether only a trial can deliver the fault to its receiver, and judge it."""
    needs_preparation = False
    """Whether the fault cannot join a running trial, because `prepare` would come too late."""
    flip: Flip | None = None
    """The flip that the proxy performs, if the fault has an id that `straybit replay` accepts."""
    damage: FileDamage | None = None
    """The damage that the fault does to a file. A trial makes the node read the damaged data."""
    own_probe: HealthProbe | None = None
    """The fault's own check of the recovery, which runs before the other probes each time."""
    examiners: Sequence[Examiner] = ()
    """The examiners that a trial asks for the causes of any harm. The first answer counts."""
    uncounted_s: float = 0.0
    """The seconds of `revert` that were a test of their own, and not part of the recovery."""
    first_symptom: ProbeResult | None = None
    """The failure of the service's health probe right after the fault began."""

    def join(self, system: InstrumentedSystem, label: str) -> None:  # noqa: B027 - optional
        """Attach the fault to a trial on the given system.

        `label` is a name for the fault that is unique in the life of that system.
        """

    def prepare(self) -> None:  # noqa: B027 - optional
        """Prepare the fault, before the workload starts and the steady state is checked."""

    def choose_victim(self) -> None:  # noqa: B027 - optional
        """Choose the services that the fault hits, if that depends on the current leader.

        This sets `services`, just before `apply`.
        """

    def enter(self, history: TrialHistory, watches: list[DataWatch]) -> None:  # noqa: B027
        """Pass the trial's history and the snapshots of the user's files to this fault.

        A trial calls this just before `aim`.
        """

    def aim(self, workloads: WorkloadSet) -> None:  # noqa: B027 - optional
        """Pass the running workloads to a fault that targets their data, before it is applied."""

    @abstractmethod
    def apply(self) -> None:
        """Begin the fault. If this raises, it must leave nothing behind."""

    def can_begin_with(self, other: Fault) -> bool:
        """Return whether another fault can be applied at the same instant as this one.

        `apply_with` then applies both.
        """
        return False

    def apply_with(self, others: Sequence[Fault]) -> None:
        """Apply this fault and several others at one instant: all of them, or none.

        `can_begin_with` has accepted each of the others.
        """
        self.apply()

    @abstractmethod
    def receipts(self) -> Sequence[Receipt | str]:
        """Return the proof so far that the fault reached the system, also after `revert`.

        That is the proxy's receipt for a message, or a line such as `12 packets were dropped`.
        """

    def begin_revert(self) -> str | None:
        """Do the first part of removing the fault, which must not count as the recovery's time.

        Return None if the fault has no such part.
        Otherwise, return why the system under test made that part fail, or an empty string.
        """
        return None

    @abstractmethod
    def revert(self) -> None:
        """End the fault, without waiting for the system to recover."""

    def revert_and_wait(self) -> None:
        """End the fault, and wait until any service that this starts is ready."""
        self.revert()

    def is_superseded(self) -> bool:
        """Return whether the test has replaced the service that the fault hit, which ends it.

        There is then nothing to revert.
        """
        return False

    def provoke(self, workloads: WorkloadSet | None) -> bool:
        """Send the requests that this fault needs to take effect, such as a write to corrupt.

        Return whether the fault does that itself. If not, the trial sends its usual traffic.
        """
        return False

    def await_evidence(self, timeout_s: float, *, is_alone: bool) -> None:  # noqa: B027 - optional
        """Wait until the fault has affected a node, unless its receipt already shows that.

        A trial calls this before `revert`.
        """

    def describe_effect(self) -> str:
        """Describe what the fault did to a disk or a node, to explain the trial's outcome."""
        return ""

    def list_failed_jobs(self) -> Sequence[str]:
        """Return the one-off services, such as migrations, that failed when the fault was removed.

        `begin_revert` runs these services.
        """
        return ()

    def describe_halt(self) -> str:
        """Return the report's phrase for a trial that skipped its further faults after this one.

        A trial does so if the system does not recover.
        """
        return f"the plan stopped after {self.description}"

    def quote_log(self) -> str:
        """Return the last log lines of a service that this fault restarted, to explain a failure.

        Return an empty string if they cannot show a cause.
        """
        return ""

    def explain_doubt(self) -> str:
        """Return why this fault, though applied, has tested too little for a pass; or ""."""
        return ""

    def explain_miss(self) -> str:
        """Return why the fault has no receipt."""
        return f"{self.name} did not reach the system"


def group_by_instant(faults: Iterable[Fault]) -> list[list[Fault]]:
    """Group adjacent faults that can be applied at one instant, such as kills. The order stays."""
    groups: list[list[Fault]] = []
    for fault in faults:
        if groups and groups[-1][0].can_begin_with(fault):
            groups[-1].append(fault)
        else:
            groups.append([fault])
    return groups


class FaultLog:
    """Applies and reverts faults, and records when each began and ended.

    `before_change` is called before a disruptive fault begins or ends.
    """

    def __init__(self, clock: Time, before_change: Callable[[], None] = lambda: None) -> None:
        self._clock = clock
        self._before_change = before_change
        self.active: dict[Fault, FaultPeriod] = {}
        self.periods: deque[FaultPeriod] = deque(maxlen=MAX_PERIODS)
        self.last_command_at = -math.inf
        """When the last `cluster.exec` ended."""
        self.without_workload: Callable[[], AbstractContextManager[None]] = nullcontext
        self.start_rank: Callable[[str], Sequence[int]] = lambda _: ()

    def apply(self, fault: Fault) -> FaultPeriod:
        """Apply a fault, and return the record of when it begins and ends."""
        return self.apply_together([fault])[fault]

    def apply_together(self, faults: Sequence[Fault]) -> dict[Fault, FaultPeriod]:
        """Apply several faults at one instant, and return a record of the times of each."""
        first, *others = faults
        if first.is_disruptive:
            self._before_change()
        began = self._clock.now()
        periods = {fault: _period_of(fault, began) for fault in faults}
        with self.without_workload() if first.selects_messages else nullcontext():
            first.apply_with(others)
            self.active.update(periods)
        applied = self._clock.now()
        for period in periods.values():
            period.applied = applied
            self.periods.append(period)
        return periods

    def mark_due(self, faults: Iterable[Fault]) -> None:
        """Record that some active faults were scheduled to end now.

        They really end later, since straybit first waits for proof that they took effect.
        """
        for fault in filter(self.active.__contains__, faults):
            if self.active[fault].due is None:
                self.active[fault].due = self._clock.now()

    def begin_reverts(self, faults: Iterable[Fault]) -> str:
        """Do the first part of removing each given fault, before the recovery is timed.

        Return the first failure of a fault's `begin_revert`, or an empty string.
        """
        failures = []
        for fault in list(filter(self.active.__contains__, faults)):
            failure = fault.begin_revert()
            if failure is not None and not fault.is_slow_to_apply:
                self.active[fault].due = None  # that time is the system's, and part of the outage
            failures.append(failure)
        return next(filter(None, failures), "")

    def revert(self, fault: Fault, *, wait: bool = False) -> None:
        """End a fault, unless it has ended. The time that this takes is part of the recovery."""
        if fault in self.active:
            try:
                self.end(fault)
            finally:
                undo = fault.revert_and_wait if wait else fault.revert
                if not fault.is_superseded():
                    undo()

    def revert_each(self, faults: Iterable[Fault]) -> None:
        """Revert faults, the last one first, even if some of them raise.

        Services start in the order of `start_rank`, so that each gets its old address.
        """

        def rank(fault: Fault) -> tuple[int, ...]:
            return tuple(self.start_rank(fault.services[0])) if fault.halts else ()

        in_order = sorted(filter(self.active.__contains__, faults), key=rank, reverse=True)
        outages = [self.active[fault] for fault in in_order if fault.halts]
        with ExitStack() as stack:
            for fault in in_order:
                stack.callback(self.revert, fault)
        for period in outages:  # the time that all these starts take is part of one recovery
            period.ended = outages[-1].ended

    def end_superseded(self) -> list[Fault]:
        """Mark as ended the faults on services that the test has replaced, and return them."""
        superseded = [fault for fault in tuple(self.active) if fault.is_superseded()]
        for fault in superseded:
            self.end(fault)
        return superseded

    def end(self, fault: Fault) -> None:
        """Record the end of an active fault, without removing it from the system.

        The code that calls this is about to remove it.
        """
        if fault.is_disruptive:
            self._before_change()
        self.active.pop(fault).ended = self._clock.now()

    @contextmanager
    def lasting(self, fault: Fault) -> Iterator[None]:
        """Apply a fault for the duration of the block."""
        self.apply(fault)
        try:
            yield
        finally:
            self.revert(fault)

    def selects_messages(self) -> bool:
        """Return whether an active fault, such as a flip, waits for a particular message.

        Any request might then trigger it.
        """
        return any(fault.selects_messages for fault in tuple(self.active))

    def cut_off(self) -> set[str]:
        """Return the services that an active fault has stopped or made unreachable."""
        outages = [fault for fault in tuple(self.active) if fault.is_outage]
        return {service for fault in outages for service in fault.services}

    def disruptions_since(self, moment: float) -> list[FaultPeriod]:
        """Return the faults that disrupt the system and were active at `moment`, or began since."""
        disruptions = []
        for period in tuple(self.periods):
            has_lasted = period.ended is None or period.ended > moment
            if period.is_disruptive and (has_lasted or period.began >= moment):
                disruptions.append(period)
        return disruptions

    def clear(self) -> None:
        """Forget all recorded faults, whether they are active or have ended."""
        self.active.clear()
        self.periods.clear()


def _period_of(fault: Fault, began: float) -> FaultPeriod:
    return FaultPeriod(
        name=fault.name,
        kind=fault.kind,
        description=fault.description or fault.name,
        began=began,
        services=fault.services,
        links=fault.links,
        is_disruptive=fault.is_disruptive,
        is_outage=fault.is_outage,
        is_slow_to_apply=fault.is_slow_to_apply,
        is_race=fault.is_race,
        only_delays=fault.only_delays,
        is_momentary=fault.comes_last or fault.ends_at_once,
    )
