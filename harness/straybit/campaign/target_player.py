"""Campaigns on a target: record the message to flip,
and play one trial after another on a running system.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import closing

import google_crc32c
import msgspec

from straybit.backends import BackendError
from straybit.backends.processes.fork_server import LazyForkServer
from straybit.campaign.space import Recorded, describe_message
from straybit.campaign.spec import MessageSelector, NeverCameError, TrialSpec
from straybit.capture.messages import CapturedMessage, TrafficReader
from straybit.journal.records import Trial as Record
from straybit.journal.records import TrialKind
from straybit.outcome import DANGEROUS, Outcome
from straybit.target import System
from straybit.targets.pool import Pool
from straybit.targets.start import CLEAN, PROGRAMS, find_target, start_reusable
from straybit.trial.errors import TargetError
from straybit.trial.flips import check_link
from straybit.trial.trial import Trial
from straybit.trial.trials import replay_command
from straybit_faults.client import ProxyError
from straybit_faults.flip import Link
from straybit_faults.wire import Message

HARMLESS = Outcome.MASKED
"""The outcome of a flip that had no visible effect, but may have one later."""
USES_MAX = 10
"""Number of trials on one system. If damage shows up late, all of them may have to be repeated."""


class PlayedTrial(msgspec.Struct, frozen=True):
    """A trial that was played on the running system, and when it began, on the system's clock."""

    spec: TrialSpec
    record: Record
    began: float


class TargetPlayer:
    """Plays trials on targets.

    A system is used for up to `USES_MAX` trials, as long as nothing is wrong with it.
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
        if len(self._played) >= USES_MAX:
            self._pool.forget(key)
        system = self._pool.get(
            key, lambda: start_reusable(find_target(name), name=name, seed=seed, forks=self._forks)
        ).system
        if system is not self._system:
            self._system, self._played = system, []
        return system

    def play(self, spec: TrialSpec, *, watch_s: float = 0.0) -> Record:
        """Play a trial once, and watch the system
        for `watch_s` more seconds before the flip is removed.

        Raises TargetError, BackendError, ProxyError and FlipIdError.
        """
        system, shock = self.system(spec.setup.target, spec.setup.seed), spec.setup.aftershock
        flips, began = spec.parsed(), system.backend.clock.now()
        budgets = dict(system.trial_budgets)
        replay = replay_command(system, flips, budgets, aftershock=shock)
        trial = Trial(
            system,
            *flips,
            id=spec.id,
            budgets=budgets,
            replay=replay,
            aftershock=shock,
            raises=False,
        )
        try:
            record = trial.play(watch_s=watch_s)
        finally:
            if trial.record is None or trial.record.outcome not in CLEAN:
                self._pool.forget((spec.setup.target, spec.setup.seed))
        self._played.append(PlayedTrial(spec, record, began))
        return record

    def attribute(self, spec: TrialSpec) -> tuple[Record, ...]:
        """Return corrected records if the effect of `spec`, played last,
        may come from an earlier flip.
        """
        if self._system is None or not self._played or self._played[-1].spec is not spec:
            return ()
        return attribute_effect(self._played, self._system.backend.clock.now(), self._play_alone)

    def _play_alone(self, spec: TrialSpec, watch_s: float) -> Record:
        """Play a trial on a new system, as `play` does. If that fails, it is INVALID."""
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
    """Make sure that the effect of the last trial comes from its own flip,
    and return the corrected records.

    The trial is repeated on a new system if nobody noticed an earlier flip on the same one.
    A dangerous outcome is repeated after any earlier flip,
    since one that was detected may have left damage too.
    If it ends better there, the earlier trials are repeated as well,
    the last one first, to find the cause.
    Each is watched for as long as it took until the effect was seen, which was at `until`.
    Its corrected record comes first, and that of the last trial last.
    There is none if nothing was in doubt.
    `play_alone` plays a trial on a new system, and watches it for so many seconds more.
    """
    *earlier, last = played
    suspects = [one for one in earlier if one.record.kind is TrialKind.FAULT]
    if last.record.outcome not in DANGEROUS:
        suspects = [one for one in suspects if one.record.outcome is HARMLESS]
    if last.record.outcome in (Outcome.INVALID, HARMLESS) or not suspects:
        return ()
    again = play_alone(last.spec, 0.0)
    if again.outcome is Outcome.INVALID:
        doubt = (
            "an earlier flip may be the cause; "
            f"on a new system, the trial was INVALID ({again.why})"
        )
        return (_add_doubt(last.record, doubt),)
    if again.outcome.rank <= last.record.outcome.rank:  # at least as bad as before
        return (again,)
    for suspect in reversed(suspects):
        found = play_alone(suspect.spec, until - suspect.began)
        if found.outcome not in (Outcome.INVALID, HARMLESS, suspect.record.outcome):
            return found, again
    effect = (
        f"{last.record.outcome} ({last.record.why}), "
        "but only on a system that other trials had used"
    )
    return (_add_doubt(again, effect),)


def _add_doubt(record: Record, doubt: str) -> Record:
    return msgspec.structs.replace(record, unattributed=(*record.unattributed, doubt))


def record_message(system: System, aimed: MessageSelector) -> Recorded:
    """Return the message that `aimed` names. Connections on its link are closed and opened again.

    Raises NeverCameError, naming the messages that came instead,
    and FlipIdError for an unknown link.
    """
    backend, link = system.backend, aimed.link
    wire = check_link(Link.parse(link), backend.links)
    reader, seen, came = TrafficReader({link: wire}), 0, dict[str, list[CapturedMessage]]()

    def has_come() -> bool:
        nonlocal seen
        for _ in system.drive(link):
            pass
        passages = backend.proxy.traffic(seen).passages
        seen = passages[-1].seq + 1 if passages else seen
        for sent in reader.read([one for one in passages if one.proxy == link]).messages:
            if sent.direction is aimed.direction:
                came.setdefault(sent.kind, []).append(sent)
        return len(came.get(aimed.kind, ())) > aimed.ordinal

    with backend.proxy.observe(link):
        backend.proxy.cut(link)
        is_there = backend.clock.wait_until(has_come, 2 * system.sent_within_s)
    if not is_there:
        there = (
            ", ".join(f"{kind} ({len(messages)})" for kind, messages in came.items()) or "nothing"
        )
        raise NeverCameError(
            f"message {aimed} never came; what came on that link, in that direction: {there}"
        )
    sent = came[aimed.kind][aimed.ordinal]
    message = Message(sent.kind, len(sent.data), sent.fields, sent.identity)
    return describe_message(aimed, message, sent.data, f"{google_crc32c.value(sent.data):08x}")
