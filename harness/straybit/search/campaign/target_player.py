"""Campaigns on a target: run trials on a running system, and find the cause of each effect."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager, nullcontext
from functools import partial

import msgspec

from straybit.backends import BackendError
from straybit.backends.processes.fork_server import LazyForkServer
from straybit.chaos.errors import TargetError
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.trials import replay_command
from straybit.engine.experiment.confirm import happens_again
from straybit.engine.experiment.loop import run_attempts
from straybit.engine.experiment.model import Attempts, Probe
from straybit.engine.experiment.trials import PlannedTrial, TrialDriver
from straybit.journal.records import Trial as Record
from straybit.journal.records import TrialKind
from straybit.outcome import DANGEROUS, Outcome
from straybit.search.campaign.spec import (
    DamagedSystemError,
    TrialSpec,
)
from straybit.target import System
from straybit.targets.command_trials import open_trial
from straybit.targets.compose.system.system import ComposeSystem
from straybit.targets.pool import Pool
from straybit.targets.start import CLEAN, PROGRAMS, ReusableSystem, find_target, start_reusable
from straybit_faults.client import ProxyError

HARMLESS = Outcome.MASKED
"""The outcome of a flip that had no visible effect, but may have one later."""
MAX_TRIALS_PER_SYSTEM = 10
"""Kept low, because a delayed effect may force all trials on a system to be repeated."""
PROVOKED_BUDGETS = {"recovered": 15.0}
"""Nodes need longer to recover from a restart or a reconnect than from a flip."""


class PlayedTrial(msgspec.Struct, frozen=True):
    """A finished trial on the running system. `began` is its start time on the system's clock."""

    spec: TrialSpec
    record: Record
    began: float


class TargetPlayer:
    """Runs trials on targets.

    A system is used for up to `MAX_TRIALS_PER_SYSTEM` trials, unless one damages it.
    """

    def __init__(self) -> None:
        self._pool = Pool()
        self._forks = LazyForkServer(PROGRAMS)
        self._system: System | None = None
        self._played: list[PlayedTrial] = []

    def system(self, name: str, seed: int) -> System:
        """Return the running system of the target called `name`.

        Raises DamagedSystemError, TargetError and BackendError.
        """
        key = (name, seed)
        if len(self._played) >= MAX_TRIALS_PER_SYSTEM:
            self._pool.forget(key)
        reusable = self._pool.get(key, partial(self._start, name, seed))
        if reusable.system is not self._system:
            self._system = reusable.system
            self._played = []
        if isinstance(reusable.system, InstrumentedSystem) and reusable.system.tainted_baseline:
            raise DamagedSystemError(reusable.system.tainted_baseline)
        return reusable.system

    @contextmanager
    def _start(self, name: str, seed: int) -> Iterator[ReusableSystem]:
        with start_reusable(find_target(name), name=name, seed=seed, forks=self._forks) as reusable:
            yield reusable
            # Damage may show only after its trial, and the user's containers will keep it.
            if self._played and isinstance(reusable.system, InstrumentedSystem):
                reusable.system.remember_damage()

    def play(self, spec: TrialSpec, *, watch_s: float = 0.0) -> Record:
        """Run a trial once, and watch the system for `watch_s` more seconds.

        Raises TargetError, BackendError, ProxyError and FlipIdError.
        """
        setup = spec.setup
        system = self.system(setup.target, setup.seed)
        flips = spec.parsed()
        began = system.backend.clock.now()
        budgets = PROVOKED_BUDGETS if setup.provoke else system.trial_budgets
        replay = replay_command(
            system, flips, budgets, aftershock=setup.aftershock, provoke=setup.provoke
        )
        planned = PlannedTrial(spec.id, flips, replay=replay, watch_s=watch_s)
        driver = TrialDriver(
            supply_system=lambda: nullcontext(system),
            open_trial=partial(open_trial, provoke=setup.provoke),
            budgets=budgets,
            aftershock=setup.aftershock,
        )

        is_clean = False
        try:
            record = driver.run(Probe(setup.target, planned))
            is_clean = record.outcome in CLEAN
        finally:
            if not is_clean:
                self._pool.forget((setup.target, setup.seed))
        self._played.append(PlayedTrial(spec, record, began))
        # A traced value may be only in a node's memory, where `state` and `reset` do not reach.
        may_hide_damage = setup.provoke and record.outcome in DANGEROUS
        if may_hide_damage and isinstance(system, ComposeSystem) and system.is_temporary:
            self._pool.close()
        return record

    def attribute(self, spec: TrialSpec) -> tuple[Record, ...]:
        """Return corrected records if an earlier flip may have caused the effect of `spec`.

        `spec` must be the trial that was run last.
        """
        if self._system is None or not self._played or self._played[-1].spec is not spec:
            return ()
        return attribute_effect(self._played, self._system.backend.clock.now(), self._play_alone)

    def _play_alone(self, spec: TrialSpec, watch_s: float) -> Record:
        """Call `play` on a new system. If the host fails, return an INVALID record."""
        self._pool.forget((spec.setup.target, spec.setup.seed))
        try:
            return self.play(spec, watch_s=watch_s)
        except (BackendError, ProxyError, TargetError, OSError) as error:
            return Record(id=spec.id, outcome=Outcome.INVALID, why=f"the host failed: {error}")

    def close(self) -> None:
        """Stop the system and its fork server."""
        with closing(self._forks):
            self._pool.close()


def attribute_effect(
    played: Sequence[PlayedTrial], until: float, play_alone: Callable[[TrialSpec, float], Record]
) -> tuple[Record, ...]:
    """Check that the last trial's effect comes from its own flip, and return corrected records.

    If an earlier flip on the same system went undetected, repeat the last trial on a new system.
    If the last outcome is dangerous, suspect detected flips too: they may also have left damage.

    If the repeated trial has a milder outcome, repeat the suspects too, newest first.
    Watch each suspect for as long as the time from its original start to `until`,
    which is when the effect was seen.

    The result has the record of the cause, if one was found, and then that of the last trial.
    The result is empty if there were no suspects, or no effect.
    `play_alone` runs a trial on a new system, and watches it for a number of seconds.
    """
    return run_attempts(_NewSystemDriver(play_alone), _find_cause(played, until))


class _WatchedTrial(msgspec.Struct, frozen=True):
    """A trial, and for how many more seconds to watch its system."""

    spec: TrialSpec
    watch_s: float = 0.0


class _NewSystemDriver:
    """A driver that runs each trial on a new system."""

    def __init__(self, play_alone: Callable[[TrialSpec, float], Record]) -> None:
        self._play_alone = play_alone

    def run(self, probe: Probe[_WatchedTrial]) -> Record:
        return self._play_alone(probe.fault.spec, probe.fault.watch_s)


def _find_cause(
    played: Sequence[PlayedTrial], until: float
) -> Attempts[_WatchedTrial, Record, tuple[Record, ...]]:
    """The judge behind `attribute_effect`."""
    *earlier, last = played
    target = last.spec.setup.target
    suspects = [trial for trial in earlier if trial.record.kind is TrialKind.FAULT]
    if last.record.outcome not in DANGEROUS:
        suspects = [trial for trial in suspects if trial.record.outcome is HARMLESS]
    if last.record.outcome in (Outcome.INVALID, HARMLESS) or not suspects:
        return ()

    def is_at_least_as_bad(record: Record) -> bool:
        return record.outcome.rank <= last.record.outcome.rank

    probe = Probe(target, _WatchedTrial(last.spec))
    is_confirmed, repeated = yield from happens_again(probe, last.record, is_at_least_as_bad)
    if repeated.outcome is Outcome.INVALID:
        doubt = (
            "an earlier flip may be the cause; "
            f"on a new system, the trial had no verdict ({repeated.why})"
        )
        return (_add_doubt(last.record, doubt),)
    if is_confirmed:
        return (repeated,)

    for suspect in reversed(suspects):
        alone = yield Probe(target, _WatchedTrial(suspect.spec, until - suspect.began))
        if alone.outcome not in (Outcome.INVALID, HARMLESS, suspect.record.outcome):
            return alone, repeated
    effect = (
        f"{last.record.outcome.words} ({last.record.why}), "
        "but only on a system that other trials had used"
    )
    return (_add_doubt(repeated, effect),)


def _add_doubt(record: Record, doubt: str) -> Record:
    return msgspec.structs.replace(record, unattributed=(*record.unattributed, doubt))
