"""Decide whether a trial proves anything, and if not, whether the machine is to blame."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from straybit.backends.stalls import describe_stall
from straybit.target import QUIET_S, System, Watch
from straybit.trial.answers import is_misled
from straybit.trial.errors import Retry
from straybit.trial.evidence import Collector
from straybit.trial.record import TrialState
from straybit.trial.recovery import MAX_SLOWDOWN
from straybit.trial.toxics import TrialToxics
from straybit_faults.receipt import undone


@dataclass(frozen=True)
class Validity:
    """The rules that make a trial INVALID, applied to its evidence so far."""

    system: System
    toxics: TrialToxics
    collector: Collector
    state: TrialState
    host: Watch

    @property
    def has_damage(self) -> bool:
        """Whether a service held a wrong value, or clients read one back."""
        return bool(self.collector.spread.all_damage or self.state.stored)

    @property
    def is_harm_proven(self) -> bool:
        """Whether there was wrong data, a crash or a hang."""
        return bool(
            self.has_damage
            or any(map(is_misled, self.collector.answers.driven))
            or self.collector.crashed()
            or self.state.hung
        )

    @property
    def _has_stalled(self) -> bool:
        """Whether the machine stood still for as long as a trial watches for damage."""
        return self.host.late_s > QUIET_S * self.system.slow_motion

    def retry(self) -> Retry:
        """Return whether an invalid trial may be tried again."""
        state = self.state
        if self.collector.crashed():
            return Retry.NEVER
        if self._has_stalled or self.collector.clock_jump:
            did_badly = self.is_harm_proven or state.problems or self.collector.hung_requests
            return Retry.SLOWER if did_badly else Retry.AGAIN
        if self._is_aim_wrong():
            return Retry.NEVER
        return Retry.SLOWER if self.explain_delay(merely_late=True) else Retry.NEVER

    def _is_aim_wrong(self) -> bool:
        """Return whether no flip found its message, although the system served its traffic."""
        delivery = self.collector.delivery
        if delivery.receipts or not delivery.unsent or self.state.was_unsteady:
            return False
        return not any(answer.lost for answer in self.collector.answers.driven)

    def why_invalid(self) -> str:
        """Return why the trial proves nothing, or an empty string if it is valid."""
        return next(self._reasons(), "")

    def _reasons(self) -> Iterator[str]:
        """Yield the reasons why the trial proves nothing, the most important one first."""
        collector = self.collector
        yield from collector.host_problems()
        if self.state.doubt:
            yield self.state.doubt
        yield from self._delivery_problems()

        if collector.answers.has_ambiguous_damage and not self._has_effect():
            yield (
                f"{collector.unattributed()[-1]}. "
                "This trial may have caused the same damage; run it on a new system"
            )
        if reason := self.blame_host():
            yield reason

    def _has_effect(self) -> bool:
        return bool(self.has_damage or self.collector.crashed() or self.collector.detections())

    def _delivery_problems(self) -> Iterator[str]:
        collector = self.collector
        for name in sorted(collector.delivery.unsent):
            yield self._explain_unsent(name)
        if not collector.delivery.is_complete:
            yield "a flip was sent, but its receiver never acknowledged it"
        if undone(collector.delivery.receipts):
            yield "the flips cancel each other: every byte arrived as it was sent"
        if self.state.delivered_late:
            yield "a flip was delivered too late to observe its effect"

        # Damage proves that the message was read, and a service that is down cannot report it.
        if self.has_damage or collector.all_read():
            return
        receivers = collector.not_read_by - {*collector.crashed(), *self.state.hung}
        if receivers:
            names = ", ".join(sorted(receivers))
            yield f"{names} acknowledged the flipped message but never read it"

    def _explain_unsent(self, name: str) -> str:
        toxic = self.toxics.by_name[name]
        messages_seen = self.system.came(toxic.link)
        if reason := self.toxics.why_missed(name):
            return reason
        reason = f"no message matched {toxic.flip}"
        if messages_seen:
            reason += f"; messages seen on that link: {messages_seen}"
        return reason

    def blame_host(self) -> str:
        """Return how the machine may have hidden or caused the result, or an empty string.

        A service that exited by itself has crashed, however busy the machine was.
        In the reference cluster, damage always counts, because a slow machine cannot cause it.
        In other systems, a stall can make servers mark each other as failed, which changes state.
        """
        if self.collector.clock_jump:
            return self.collector.clock_jump
        if self.collector.crashed() or self.system.is_stepped:
            return ""
        if self.system.is_own and self.has_damage:
            return ""

        if self._has_stalled:
            stall = describe_stall(self.host.late_s)
            if self.has_damage:
                return f"{stall}, which may have caused the damage"
            return f"{stall}, which may have hidden a short-lived wrong value"
        return self._blame_recovery()

    def _blame_recovery(self) -> str:
        state = self.state
        is_unhealthy = bool(state.hung or (state.problems and not state.away))
        if state.recovered_late and not self._is_about_detection():
            cause = self.explain_delay(merely_late=state.recovered_within_twice_the_budget)
        elif is_unhealthy and not state.sticky:
            cause = self.explain_delay(merely_late=False)
        else:
            return ""
        return f"{cause}, which may have delayed the recovery" if cause else ""

    def _is_about_detection(self) -> bool:
        """Return whether the trial proves something, however long its recovery took."""
        return not self.state.asserts_recovery and bool(self.collector.detections())

    def excuse_late_recovery(self) -> str:
        """Return the load that explains a late recovery after a detection, or an empty string."""
        state = self.state
        if not state.recovered_late or not self._is_about_detection():
            return ""
        assert state.recovered_s is not None
        if state.recovered_s > MAX_SLOWDOWN * state.recovery_limit_s + self.host.late_s:
            return ""
        return self.explain_delay(merely_late=state.recovered_within_twice_the_budget)

    def explain_delay(self, *, merely_late: bool) -> str:
        """Return how the machine may have caused a delay, or an empty string.

        `merely_late` means that the awaited event did happen. Busy processors can make
        an event late, but only a stall can explain that it never happened.
        """
        if self.host.excuse:
            return self.host.excuse
        return self.host.overload if merely_late else ""
