"""Campaigns on a target: record the message to flip, and run trials on a running system."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing, nullcontext

import google_crc32c
import msgspec

from straybit.backends import BackendError
from straybit.backends.processes.fork_server import LazyForkServer
from straybit.campaign.space import RecordedMessage, describe_message
from straybit.campaign.spec import MessageSelector, NeverCameError, TrialSpec, describe_unseen
from straybit.capture.messages import CapturedMessage, TrafficReader
from straybit.experiment.confirm import happens_again
from straybit.experiment.loop import run_attempts
from straybit.experiment.model import Attempts, Probe
from straybit.experiment.trials import PlannedTrial, TrialDriver
from straybit.journal.records import Trial as Record
from straybit.journal.records import TrialKind
from straybit.outcome import DANGEROUS, Outcome
from straybit.target import System
from straybit.targets.pool import Pool
from straybit.targets.start import CLEAN, PROGRAMS, find_target, start_reusable
from straybit.trial.errors import TargetError
from straybit.trial.flips import check_link
from straybit.trial.trials import replay_command
from straybit_faults.client import ProxyError
from straybit_faults.flip import Link
from straybit_faults.wire import Message

HARMLESS = Outcome.MASKED
"""The outcome of a flip that had no visible effect, but may have one later."""
MAX_TRIALS_PER_SYSTEM = 10
"""Kept low, because a delayed effect may force all trials on a system to be repeated."""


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

        Raises TargetError and BackendError.
        """
        key = (name, seed)
        if len(self._played) >= MAX_TRIALS_PER_SYSTEM:
            self._pool.forget(key)
        reusable = self._pool.get(
            key, lambda: start_reusable(find_target(name), name=name, seed=seed, forks=self._forks)
        )
        if reusable.system is not self._system:
            self._system = reusable.system
            self._played = []
        return reusable.system

    def play(self, spec: TrialSpec, *, watch_s: float = 0.0) -> Record:
        """Run a trial once, and watch the system for `watch_s` more seconds.

        Raises TargetError, BackendError, ProxyError and FlipIdError.
        """
        setup = spec.setup
        system = self.system(setup.target, setup.seed)
        flips = spec.parsed()
        began = system.backend.clock.now()
        budgets = dict(system.trial_budgets)
        replay = replay_command(system, flips, budgets, aftershock=setup.aftershock)
        planned = PlannedTrial(spec.id, flips, replay=replay, watch_s=watch_s)
        driver = TrialDriver(supply_system=lambda: nullcontext(system), aftershock=setup.aftershock)

        is_clean = False
        try:
            record = driver.run(Probe(setup.target, planned))
            is_clean = record.outcome in CLEAN
        finally:
            if not is_clean:
                self._pool.forget((setup.target, setup.seed))
        self._played.append(PlayedTrial(spec, record, began))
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


def record_message(system: System, selector: MessageSelector) -> RecordedMessage:
    """Return the message that `selector` names. This forces its link to reconnect.

    Raises NeverCameError, and FlipIdError for an unknown link.
    """
    backend = system.backend
    link = selector.link
    reader = TrafficReader({link: check_link(Link.parse(link), backend.links)})
    by_kind: dict[str, list[CapturedMessage]] = {}
    next_event = 0

    def drive_and_check() -> bool:
        nonlocal next_event
        list(system.drive(link))  # `drive` may be a generator, so consume it
        events = backend.proxy.traffic(next_event).passages
        if events:
            next_event = events[-1].seq + 1
        capture = reader.read([event for event in events if event.proxy == link])
        for message in capture.messages:
            if message.direction is selector.direction:
                by_kind.setdefault(message.kind, []).append(message)
        return len(by_kind.get(selector.kind, ())) > selector.ordinal

    with backend.proxy.observe(link):
        backend.proxy.cut(link)
        was_seen = backend.clock.wait_until(drive_and_check, 2 * system.sent_within_s)
    if not was_seen:
        seen = [f"{kind} ({len(messages)})" for kind, messages in by_kind.items()]
        raise NeverCameError(describe_unseen(selector, seen))

    captured = by_kind[selector.kind][selector.ordinal]
    parsed = Message(captured.kind, len(captured.data), captured.fields, captured.identity)
    crc = f"{google_crc32c.value(captured.data):08x}"
    return describe_message(selector, parsed, captured.data, crc)
