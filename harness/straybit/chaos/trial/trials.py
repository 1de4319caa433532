"""The trials of one test."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass, field
from functools import partial
from typing import Any

from typing_extensions import override

from straybit.causes.records import Advice, Defect
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.faults.fault import FaultLog
from straybit.chaos.faults.flips import AT_WRITE, require_flips
from straybit.chaos.faults.plan import BoundStep
from straybit.chaos.gaps import DefectError, find_unread, require_no_gaps
from straybit.chaos.history.records import CommandPeriod, TrialHistory
from straybit.chaos.instruments import InstrumentedSystem, Tracer
from straybit.chaos.trial.acceptance import advise, history_behind, is_accepted, unaccepted_risks
from straybit.chaos.trial.budgets import replay_options
from straybit.chaos.trial.lifecycle import RUNNING
from straybit.chaos.trial.repair import Repair
from straybit.chaos.trial.shared import SharedState
from straybit.chaos.trial.storm_watcher import StormWatcher
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.with_blocks import WithBlocks
from straybit.chaos.trial.workloads import Workloads
from straybit.chaos.workload.catalog import WorkloadChoice
from straybit.chaos.workload.tap import ClientTap
from straybit.environment import seed_of
from straybit.journal.records import Recovery
from straybit.journal.storms import StormRecord
from straybit.target import System
from straybit_faults.flip import Flip


@dataclass(eq=False)
class Trials(SharedState):
    """Creates the trials of one test on a running system.

    `on_trial` is called with the replay command of each new trial.
    """

    system: System
    _: KW_ONLY
    id: str = ""
    budgets: dict[str, float] | None = None
    on_trial: Callable[[str], None] = lambda _: None
    options: Mapping[str, Any] = field(default_factory=dict)
    """Extra arguments for each `Trial`. Those from straybit's commands override the test's."""
    made: tuple[Trial, ...] = ()
    """Every trial, in order. A trial that was ended by an exception has no record."""
    repairs: tuple[Repair, ...] = ()
    """Every `expect_recovery`, in order."""
    with_blocks: WithBlocks = field(default_factory=WithBlocks)
    """The context managers that the cluster returned to the test."""
    commands: list[CommandPeriod] = field(default_factory=list)
    """What the test has run with `cluster.exec`."""
    storms: list[StormRecord] = field(default_factory=list)
    """Every storm that has begun. Their rounds are in `made`."""
    storm_watcher: StormWatcher = field(default_factory=StormWatcher)
    min_storm_s: float = 0.0
    accepted: set[Risk] = field(default_factory=set)
    """What the test has passed to `cluster.accept_risk`."""
    asides: list[Trial] = field(default_factory=list)
    """The trials in `made` that only answered a question, and do not affect the result."""
    update_notes: list[str] = field(default_factory=list)
    """What `cluster.rehearse_update` has found out, apart from its verdict."""

    def __post_init__(self) -> None:
        self.requests = ClientTap(lambda: self.system.backend.clock.now())  # noqa: PLW0108 - the backend may be set later

    def __call__(
        self,
        *flips: Flip,
        title: str = "",
        aftershock: bool = False,
        on: System | None = None,
        plan: Sequence[BoundStep] | None = None,
        fault_log: FaultLog | None = None,
        workloads: Workloads | None = None,
        tracer: Tracer | None = None,
        workload: WorkloadChoice = None,
    ) -> Trial:
        """Create a trial of the given flips and other faults, for the current test.

        `on` is a variant of the system, for example with other traffic.
        Raises FlipIdError for an impossible flip, and says what is possible.
        """
        require_flips(flips)
        system = on or self.system
        has_replayable_workload = workloads is not None and workloads.is_replayable
        untimed = [step.fault.flip for step in plan or () if not step.is_timed]
        with_id = [*flips, *filter(None, untimed)]
        if not with_id or len(with_id) < len(flips) + len(plan or ()) or tracer or workload:
            replay = ""  # these have no id, so only the whole test repeats them
        elif any(flip.aim == AT_WRITE for flip in with_id) and not has_replayable_workload:
            replay = ""
        else:
            replay = replay_command(system, with_id, self.budgets or {}, aftershock=aftershock)
        self.on_trial(replay)
        make_trial = partial(
            Trial,
            system,
            *flips,
            id=f"t{len(self.made) + 1}",
            budgets=self.budgets,
            aftershock=aftershock,
            title=title or self.id,
            replay=replay,
            plan=plan,
            fault_log=fault_log,
            workloads=workloads,
            tracer=tracer,
            workload=workload,
            asserts_recovery=False,
        )
        trial = make_trial(**self.options)
        self.made += (trial,)
        return trial

    @contextmanager
    def void_at_limits(self) -> Iterator[None]:
        """Turn a failure in a `with` block into InvalidTrial if a container hit a resource limit.

        The limit may have caused the failure, so the test has no verdict.
        """
        __tracebackhide__ = True
        system = self.system
        began = system.backend.clock.now()
        try:
            yield
        except AssertionError as failure:
            limits = system.limits_reached(began) if isinstance(system, InstrumentedSystem) else ()
            if not limits:
                raise
            message = limits[0]
            if limits[0] not in str(failure):
                message += f"\nThat may have caused this: {failure}"
            raise InvalidTrial(message).with_traceback(failure.__traceback__) from None

    def set_aside(self, trial: Trial) -> None:
        """Keep a trial, and any harm that it has done, from affecting whether its test passes.

        It must be the test's latest trial.
        """
        self.asides.append(trial)
        self.late_harm.forget()
        if self.unnamed:
            self.unnamed.pop(trial, None)

    def raise_harm(self) -> None:
        """Raise TrialFailed for harm in a trial that the test has not declared as expected.

        Also raise it if the system has broken again after it recovered.
        """
        if self.unnamed:
            raise next(iter(self.unnamed.values()))
        self.late_harm.check()

    def require_evidence(self) -> None:
        """Keep a test from passing if the system has a defect, or something was not checked.

        Raises TrialFailed for a defect, and InvalidTrial for a gap that the user has not accepted.
        """
        if not isinstance(self.system, InstrumentedSystem):
            return
        if defects := self.system.find_defects():
            raise DefectError(defects)
        counted = (trial for trial in self.made if trial not in self.asides)
        unread = (gap for trial in counted for gap in find_unread(trial.history))
        require_no_gaps([*self.system.find_gaps(), *unread], self.system.accepted_gaps)

    def describe_update(self) -> tuple[str, ...]:
        """Describe what the next `docker compose up` would change, and what testing it showed."""
        system = self.system
        pending = system.describe_pending_update() if isinstance(system, InstrumentedSystem) else ""
        return tuple(dict.fromkeys(filter(None, [pending, *self.update_notes])))

    @property
    def gives_advice(self) -> bool:
        """Whether a failed test's message gets likely causes and remedies.

        Only a user's system gets them. The harm in the model of S3 has known causes.
        """
        return self.unnamed is not None and not self.system.is_own

    def first_unaccepted(self, failure: TrialFailed) -> TrialFailed | None:
        """Return a test's first failure whose harm the test has not accepted as a risk.

        Return None if all are accepted.
        """
        candidates = (failure, *(self.unnamed or {}).values())
        return next((one for one in candidates if not is_accepted(one, self.accepted)), None)

    def investigate(self, failure: TrialFailed) -> None:
        """Gather evidence on why a test failed, and add it to the failed trial's history.

        That may repair the copy of the application.
        """
        risks = unaccepted_risks(failure, self.accepted)
        if not risks or not isinstance(self.system, InstrumentedSystem):
            return
        history = history_behind(failure)
        history.write_trace = self.system.trace_writes(history)
        for trial in self.made:
            if trial.history is history and Risk.NO_RECOVERY in risks:
                trial.experiment()

    def add_advice(self, failure: TrialFailed) -> None:
        """Add likely causes and remedies, and any defects of the system, to a test's failure."""
        advice: list[Advice | Defect] = []
        if self.gives_advice or self.accepted:
            advice += advise(failure, self.system, self.accepted)
        if isinstance(self.system, InstrumentedSystem):
            advice += self.system.find_defects()
            advice[:0] = filter(None, [self.system.describe_pending_update()])
        if advice:
            failure.add_advice(*advice)

    @property
    def recoveries(self) -> tuple[Recovery, ...]:
        """Every recovery that the test measured with `expect_recovery`, in order."""
        return tuple(repair.recovery for repair in self.repairs if repair.recovery)

    @property
    @override
    def histories(self) -> list[TrialHistory]:
        histories = [trial.history for trial in self.made if trial.begun]
        histories += [repair.history for repair in self.repairs]
        return sorted(histories, key=lambda history: history.start)

    @property
    def is_running(self) -> bool:
        """Whether one of the test's trials has begun and not ended."""
        return self.running is not None

    @property
    def running(self) -> Trial | None:
        """The latest trial that has begun and not ended."""
        return next((trial for trial in reversed(self.made) if trial.state in RUNNING), None)


def replay_command(
    system: System,
    flips: Sequence[Flip],
    budgets: Mapping[str, float],
    *,
    aftershock: bool = False,
    provoke: str = "",
) -> str:
    """Return the shell command that repeats a trial's flips, or "" if there is no such command."""
    if system.found_as:
        seed = seed_of(system.backend)
        return target_command(
            system.found_as, flips, seed, budgets, aftershock=aftershock, provoke=provoke
        )
    command = system.replay_command(flips, budgets)
    if command and aftershock:
        command += " --aftershock"
    return command


def target_command(
    name: str,
    flips: Iterable[Flip],
    seed: int,
    budgets: Mapping[str, float],
    *,
    aftershock: bool,
    provoke: str = "",
) -> str:
    """Return the `straybit replay` command that repeats the given flips on a user's system.

    `name` is what the option `--target` needs to find that system.
    """
    words = ["straybit", "replay", *map(str, flips), "--target", name]
    if provoke:
        words += ["--provoke", provoke]
    if aftershock:
        words.append("--aftershock")
    return shlex.join([*words, *replay_options("", seed, budgets)])
