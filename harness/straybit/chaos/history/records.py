"""The history of a trial: everything that was done and seen, and nothing that was concluded.

An `Observer` writes it, and the functions in `checkers/` read it.
Times are seconds on the system's clock. Events also name their stage,
because a virtual clock gives many of them the same time.
"""

from __future__ import annotations

import msgspec

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Advice, Cause
from straybit.chaos.history.backup import BackupRecord
from straybit.chaos.history.full_copy import FullCopy
from straybit.chaos.history.hindrances import Hindrance
from straybit.chaos.history.operations import (
    DataModel,
    Operation,
    StoreLayout,
    TransactionLayout,
    TrialStage,
)
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.problems import Problem, ProblemKind, sentences
from straybit.chaos.history.rot import RotHistory
from straybit.chaos.history.survey import StoreSurvey
from straybit.lost_time import LostTime
from straybit.target import Answer, Exit, Notice, Step
from straybit_faults.receipt import Receipt

SCHEMA = 4
"""The version of stored histories."""
TESTS_OWN_PROBE = "straybit_steady"
"""The name of the probe with which a test replaces those of the system."""
STEADY_PROBE = "steady()"
"""The name of the only probe of a user's `System`."""
WORKLOAD_PROBE = "workload"
"""The name of the probe that reports how a fault has affected the workload's requests."""
WRITE_PROBE = "write"
"""The name of the probe that checks whether each kind of operation works again."""
AUDIT_PROBE = "read"
"""The name of the probe that reads all writes of the workload."""


class FaultPeriod(msgspec.Struct, kw_only=True):
    """The record of one fault in a trial, from its beginning to its end.

    The class `Fault` documents the fields that it shares with this record.
    """

    name: str
    kind: str = ""
    began: float
    applied: float = 0.0
    """When the fault was in full effect."""
    ended: float | None = None
    description: str = ""
    services: tuple[str, ...] = ()
    links: tuple[str, ...] = ()
    is_disruptive: bool = False
    is_outage: bool = False
    only_delays: bool = False
    is_momentary: bool = False
    """Whether the fault ends at once, instead of lasting for the trial's block."""
    is_slow_to_apply: bool = False
    is_race: bool = False
    due: float | None = None
    """When the fault would have ended, had straybit not waited for evidence of it."""
    receipts: tuple[Receipt | str, ...] = ()
    why_missed: str = ""
    """Why the fault has no receipt."""
    effect: str = ""
    """What the fault did to a disk."""
    doubt: str = ""
    """Why the absence of harm would prove nothing."""
    diagnosis: Cause | None = None
    """A flaw in the set-up that the fault revealed, and that would explain any harm."""
    obstacle: Cause | None = None
    """What has kept a service from working again.

    Unlike the `diagnosis`, it explains no loss of data.
    """

    @property
    def emptied_services(self) -> tuple[str, ...]:
        """The services that this fault recreated in new containers, without their earlier data."""
        cause = self.diagnosis
        return cause.services if cause and cause.kind is CauseKind.DATA_LEFT_BEHIND else ()


class PlannedStep(msgspec.Struct, frozen=True, omit_defaults=True):
    """The stored form of one step of a trial's plan: a fault's name, start and duration."""

    fault: str
    at_s: float = 0.0
    for_s: float | None = None
    part: int = 0
    """How many steps with `when_back` the plan has, up to and including this step."""


class Halt(msgspec.Struct, frozen=True):
    """The reason why a maintenance operation, such as a rolling restart, stopped early.

    `since` is when the node was started whose failure to come back stopped the operation.
    """

    reason: str
    since: float
    exited: tuple[str, ...] = ()
    """The services and jobs whose exits have stopped the operation.

    A busy machine cannot explain an exit.
    """


class CommandPeriod(msgspec.Struct, frozen=True):
    """The record of when the test ran a command in a node. The command's text is not kept."""

    node: str
    began: float
    ended: float


class ClientAnswer(msgspec.Struct, frozen=True):
    """A reply that a client got in a trial, with the verdict on whether it was right.

    Once the fault has ended, clients only read back what they wrote.
    """

    stage: TrialStage
    answer: Answer
    is_tests_own: bool = False
    """Whether the test sent its request with `cluster.s3`."""


class ProbeResult(msgspec.Struct, frozen=True):
    """What one probe found, at some moment between `began` and `ended`."""

    name: str
    began: float
    ended: float
    failures: tuple[Problem, ...] = ()
    dependent: str = ""
    """The probed service, if that service can only work while the stores do."""

    @property
    def problems(self) -> tuple[str, ...]:
        """A sentence for each problem that the probe has found."""
        return sentences(self.failures)


class ProbeRound(msgspec.Struct, frozen=True):
    """One pass through the probes that check whether the system under test works.

    It has the result of at least one probe.
    """

    stage: TrialStage
    results: tuple[ProbeResult, ...]

    @property
    def began(self) -> float:
        """The time at which this pass through the probes began."""
        return self.results[0].began

    @property
    def is_audit(self) -> bool:
        """Whether this pass through the probes read all of the workload's data back."""
        return self.results[0].name == AUDIT_PROBE

    @property
    def failures(self) -> tuple[Problem, ...]:
        """The problems that were found in this pass through the probes."""
        return tuple(problem for result in self.results for problem in result.failures)

    @property
    def problems(self) -> tuple[str, ...]:
        """A sentence for each problem that was found in this pass through the probes."""
        return sentences(self.failures)


class Damage(msgspec.Struct, frozen=True, order=True):
    """A value in a service's state that differs from the one in the baseline run.

    `was` is the baseline value, or empty if there was none.
    If `is_missing` is true, `value` is what the service should hold and does not.
    """

    service: str
    fact: str
    value: str
    was: str = ""
    is_missing: bool = False

    def __str__(self) -> str:
        if self.is_missing:
            return f"{self.service} has lost {self.fact}: {self.value}"
        description = f"{self.service} holds {self.fact} = {self.value}"
        if self.was:
            description += f" instead of {self.was}"
        return description

    def as_problem(self) -> Problem:
        """Convert a wrong or missing value in a service's data into a probe's problem report.

        The value and its name go into the problem's `output`,
        as if a user's command had printed them.
        """
        kind = ProblemKind.BEHIND if self.is_missing else ProblemKind.WRONG_STATE
        output = f"{self.fact} {self.value} {self.was}".rstrip()
        return Problem(kind, str(self), self.service, output=output)


class SentOn(msgspec.Struct, frozen=True, kw_only=True):
    """A record that a node sent a value which a flip had corrupted on to another node.

    `receipt` is the number of that flip's receipt.
    """

    receipt: int
    sender: str
    receiver: str
    value: str

    def __str__(self) -> str:
        return f"{self.sender} sent {self.value} on to {self.receiver}"


class StateReading(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One comparison of the data that all services hold with what they held without a fault."""

    stage: TrialStage
    at: float
    step: Step = None
    wrong: tuple[Damage, ...] = ()
    missing: tuple[Damage, ...] = ()
    """The values that services lack, but may still get back from their peers."""
    silent: tuple[str, ...] = ()
    """The services whose values are unknown, because they do not answer, fail or are behind."""
    lagging: tuple[str, ...] = ()
    """The subset of `silent` that answers, but is behind."""
    down: tuple[str, ...] = ()
    """The subset of `silent` that the test itself has stopped or cut off."""
    errors: dict[str, str] = {}
    """Why the state of some of `silent` could not be read."""

    @property
    def unresponsive(self) -> tuple[str, ...]:
        """The services whose data could not be read, although the test had not taken them down."""
        return tuple(service for service in self.silent if service not in self.down)

    @property
    def failures(self) -> tuple[Problem, ...]:
        """The problems found by comparing the services' data with that of a run without a fault.

        There is one for each wrong or missing value, and for each service whose data is unknown.
        """
        problems = [damage.as_problem() for damage in (*self.wrong, *self.missing)]
        for service in self.unresponsive:
            kind = ProblemKind.BEHIND if service in self.lagging else ProblemKind.UNREADABLE
            error = self.errors.get(service, "")
            problems.append(Problem(kind, self.why_unknown(service), service, output=error))
        return tuple(problems)

    @property
    def problems(self) -> tuple[str, ...]:
        """A sentence for each problem found by comparing the services' data with a baseline run."""
        return sentences(self.failures)

    def why_unknown(self, service: str) -> str:
        """Return a sentence that says why a service's state could not be read."""
        if service in self.errors:
            return f"{service} cannot be checked: {self.errors[service]}"
        return f"{service} is behind" if service in self.lagging else f"{service} does not answer"


class RecoveryStart(msgspec.Struct, frozen=True, kw_only=True):
    """The step that begins a recovery: straybit removes the faults, or the test repairs them.

    The recovery time is measured from `began`.
    """

    began: float
    ended: float
    budget: str = "recovered"
    """The name of the budget for the recovery."""


class MachineLoad(msgspec.Struct, frozen=True, kw_only=True):
    """The worst load on the test machine during a trial, and the delays that it caused.

    The figures come from a `Watch` of the machine.
    """

    late_s: float = 0.0
    taken: float = 0.0
    excuse: str = ""
    overload: str = ""
    crowding: str = ""
    """The load from other tests on their copies.

    It explains any delay, and only a run alone can tell more.
    """
    losses: tuple[LostTime, ...] | None = None
    """The periods in which the system lost time, which may overlap.

    None if the times are unknown, as in histories up to version 0.7.
    """

    @property
    def was_busy(self) -> bool:
        """Whether the test machine stalled or was busy with other work during the trial."""
        return bool(self.excuse or self.overload or self.crowding)


class Doubt(msgspec.Struct, frozen=True):
    """A reason why a trial has no verdict, which was noted while the trial ran.

    `host` is true if the test machine is to blame.
    """

    why: str
    host: bool = False


class DamagedAnswer(msgspec.Struct, frozen=True):
    """Damaged data that a client read back in a trial, with the request that returned it.

    `was_written` says whether that same trial had written the data.
    """

    request: str
    damage: str
    was_written: bool


class SystemTraits(msgspec.Struct, frozen=True, kw_only=True):
    """Properties of the system under test, such as its clock speed, that affect verdicts."""

    slow_motion: int = 1
    time_scale: float = 1.0
    """How much time passes for the system in a second: 0 if it only advances when it is called."""
    is_shared: bool = False
    """Whether other trials may run at the same time, so that a notice may be about theirs."""
    collapses_under_load: bool = False
    """Whether a busy machine can break the system for good.

    More time does not help such a system; the trial must run in slow motion.
    """
    stalls_change_state: bool = False
    """Whether a stall alone can change the system's state, for example by an election."""


class WriteTrace(msgspec.Struct, frozen=True, kw_only=True):
    """Clues from a failed trial about where an application lost its writes, and why."""

    advice: dict[str, tuple[Advice, ...]] = {}
    """Where the writes were lost, for each store that stands for the application."""
    repeated_error: str = ""
    """A line about an error that the application kept logging."""


class TrialHistory(msgspec.Struct, kw_only=True):
    """Everything that one trial, or one call of `expect_recovery`, did and observed."""

    schema: int = SCHEMA

    # What was asked for
    id: str = "t1"
    title: str = ""
    replay: str = ""
    budgets: dict[str, float]
    plan: tuple[PlannedStep, ...] = ()
    flips: tuple[str, ...] = ()
    host_faults: tuple[str, ...] = ()
    is_control: bool = False
    is_repair: bool = False
    """Whether this is an `expect_recovery`, which has no faults of its own."""
    asserts_recovery: bool = True
    """Whether the trial itself judges the time of the recovery.

    It is False in a test, which leaves that to `expect_recovered`.
    """
    available_within_s: float | None = None
    """The time limit that the test gave to `expect_available`."""
    dependents_within_s: float | None = None
    """The time within which the callers had to work during the fault, if the test set one."""

    # The system before the faults
    start: float = 0.0
    """The zero point of the times in the record."""
    traits: SystemTraits = SystemTraits()
    compared: tuple[str, ...] = ()
    """The services that have a state to compare."""
    servers: dict[str, str] = {}
    """The machine of each service."""
    application_replicas: tuple[str, ...] | None = None
    """The replicas among an application's services, as in `System.application_replicas`."""
    dependents: tuple[str, ...] = ()
    """The services of the application that had to work again, once their stores did."""
    surveys: tuple[StoreSurvey, ...] = ()
    """The survey of each store with a driver. In a storm, they are from before its first round."""
    unsteady: tuple[str, ...] = ()
    """The problems that the system already had before the trial."""
    earlier_damage: tuple[DamagedAnswer, ...] = ()
    tainted_baseline: str = ""
    """The damage from an earlier test or run that has become part of the baseline."""

    # What was done
    faults: list[FaultPeriod] = []
    """The faults of the trial itself. Each of them needs a receipt."""
    side_faults: list[FaultPeriod] = []
    """The faults that the test applied by other means, such as `cluster.kill`."""
    disrupted_at: float | None = None
    """When the first disruptive fault of the test began, which may be before this trial."""
    rotten_digests: tuple[str, ...] = ()
    """The digests of the S3 objects that bit rot has changed."""
    changes_uploads: bool = False
    """Whether a faulty balancer changes S3 uploads, each of which needs a verdict."""
    left_out: tuple[str, ...] = ()
    """A line for each kind of upload that was not tested."""
    delivery_timed_out: bool = False
    halt: Halt | None = None
    reverted: float | None = None
    recovery: RecoveryStart | None = None
    had_aftershock: bool = False
    audited_aftershock: bool = False
    """Whether the workload's data was intact, and so was read again after the aftershock."""
    ended: float | None = None

    # What was seen
    reads: dict[int, float | None] = {}
    """When each receiver says that it read its message, by receipt.

    The time is None if the receiver says that it did not.
    """
    log: list[Operation] = []
    """Every request that straybit's clients have sent, in the order of their beginnings."""
    answers: list[ClientAnswer] = []
    """The verdicts that a user's own traffic reported on its replies. Its requests are unknown."""
    workloads: list[StoreLayout | TransactionLayout] = []
    """Where each workload has written, in the order in which they were opened."""
    promise_gaps: dict[str, str] = {}
    """The test's expectations of a store that could not be checked, each with the reason."""
    why_no_data: str = ""
    """Why there was no workload, although the system has a store."""
    own_data: tuple[OwnDataCheck, ...] = ()
    """The checks of the user's data: one per store with `check_own_data`, and for `own_data`."""
    backup: BackupRecord | None = None
    """The backup of a `Disaster`.

    Each workload's layout has its own record, with its lags and keys.
    """
    rot: list[RotHistory] = []
    full_copies: list[FullCopy] = []
    """The nodes that `outrun_log` has left behind."""
    why_not_outrun: str = ""
    """Why `outrun_log` gave up, with advice in further lines."""
    probes: list[ProbeRound] = []
    states: list[StateReading] = []
    sent_on: tuple[SentOn, ...] = ()
    notices: list[Notice] = []
    other_messages: dict[str, bool] = {}
    """The messages that an error report names, and that another trial's flip has changed.

    The value says whether that flip happened during this trial.
    """
    exits: tuple[Exit, ...] = ()
    dead: tuple[str, ...] = ()
    """The nodes that had exited by the end of the recovery, and that were not coming back."""
    without_topic: tuple[str, ...] = ()
    """The brokers that had come back without the workload's topic, which ended the recovery."""
    hindrances: tuple[Hindrance, ...] = ()
    """What may have held up the nodes that still failed at the end of the recovery."""
    last_output: str = ""
    """The end of the log of a node that died, or that did not work after maintenance."""
    away: tuple[str, ...] = ()
    """A line for each service that the test left paused, stopped or killed."""
    load: MachineLoad = MachineLoad()
    gaps: tuple[str, ...] = ()
    """Evidence that was lost, such as log lines."""
    clock_jump: str = ""
    limits_reached: tuple[str, ...] = ()
    """A sentence for each limit that a container reached while straybit was using it."""
    missing_logs: tuple[str, ...] = ()
    """The nodes that could have logged a detection, but have no log."""

    # What the caller adds
    doubts: list[Doubt] = []
    suggested_checks: tuple[str, ...] = ()
    """Lines of advice about what the nodes logged, and no pattern matched."""
    write_trace: WriteTrace = WriteTrace()
    sticky: bool | None = None
    """Whether damage had persisted until the caller repaired the system."""

    @property
    def periods(self) -> list[FaultPeriod]:
        """All faults during a trial: its own, and those that the test applied by other means."""
        return [*self.faults, *self.side_faults]

    def layouts_of(self, model: DataModel) -> list[StoreLayout]:
        """Return, for each store, the record of which nodes a given kind of workload used."""
        return [layout for layout in self.workloads if layout.model is model]

    @property
    def usual_layouts(self) -> list[StoreLayout]:
        """For each store, the record of which nodes its default workload wrote to and read from."""
        return [layout for layout in self.workloads if layout.model.is_usual]

    @property
    def has_restore(self) -> bool:
        """Whether any data was restored from a backup."""
        backups = [self.backup, *(layout.backup for layout in self.workloads)]
        return any(backup and backup.restored_event for backup in backups)

    @property
    def links(self) -> list[str]:
        """The links whose traffic the trial's faults, such as flips, are applied to."""
        return sorted({link for period in self.faults for link in period.links})

    @property
    def receipts(self) -> list[Receipt]:
        """The receipts that straybit's proxy made for the trial's faults, in order."""
        receipts: list[Receipt] = []
        for period in self.faults:
            receipts += [receipt for receipt in period.receipts if isinstance(receipt, Receipt)]
        return sorted(receipts, key=lambda receipt: receipt.seq)

    @property
    def effects(self) -> list[str]:
        """The report's sentences on what faults did to disks, and which replicas had to resync."""
        effects = [period.effect for period in self.faults if period.effect]
        return [*effects, *map(str, self.full_copies)]

    def rounds(self, stage: TrialStage) -> list[ProbeRound]:
        """Return each pass through the probes in one phase of a trial, such as recovery."""
        return [probes for probes in self.probes if probes.stage is stage]

    def last_state(self, stage: TrialStage) -> StateReading:
        """Return the last comparison of the services' data with the baseline in a phase of a trial.

        If that phase has none, return a comparison without differences.
        """
        for reading in reversed(self.states):
            if reading.stage is stage:
                return reading
        return StateReading(stage=stage, at=self.start)
