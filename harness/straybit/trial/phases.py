"""The phases of a trial: check the system, arm the flips, observe, revert, recover and judge."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

import msgspec

from straybit.compat.clusters import accepts_cluster
from straybit.journal import records
from straybit.target import Answer, Links, System, Time
from straybit.trial.answers import describe_damage
from straybit.trial.budgets import budgets_with, wait_for
from straybit.trial.errors import InvalidTrial
from straybit.trial.evidence import Collector
from straybit.trial.flips import check_flip, require_flips
from straybit.trial.other_faults import OtherFaults
from straybit.trial.record import TrialState, make_record
from straybit.trial.spread import Damage
from straybit.trial.steady import EVERY_S, NotSteadyError, await_no_problems, await_steady
from straybit.trial.target_view import view_of
from straybit.trial.toxics import TrialToxics
from straybit.trial.validity import Validity
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip

POLL_INTERVAL_S = 0.02
LOOK_INTERVAL_S = 0.2
"""The pause between comparisons of a user's system while a trial waits for something else."""


class _Options(msgspec.Struct, frozen=True, kw_only=True):
    """How a trial is run. `Trial` describes each option."""

    drive: bool
    aftershock: bool
    start: float | None
    raises: bool


def _check_flips(flips: Sequence[Flip], links: Links) -> None:
    """Raise FlipIdError for an impossible flip, and ValueError if two are the same."""
    for flip in flips:
        check_flip(flip, links)
    if len(set(map(str, flips))) < len(flips):
        raise ValueError(
            "two flips of a trial are the same, and the second would undo the first; "
            "remove one of them"
        )


class Phases:
    """Runs a trial phase by phase, and collects the evidence.

    `Trial` adds the `with` block and the expectations.
    """

    @accepts_cluster
    def __init__(
        self,
        system: System,
        *flips: Flip,
        id: str = "t1",
        budgets: dict[str, float] | None = None,
        drive: bool = True,
        aftershock: bool = False,
        start: float | None = None,
        title: str = "",
        replay: str = "",
        raises: bool = True,
        other_faults: OtherFaults | None = None,
        asserts_recovery: bool = True,
    ) -> None:
        self._others = other_faults or OtherFaults()
        if not flips and not self._others.names:
            raise ValueError(
                "a trial needs a flip, such as BitFlip('gossip-1:gossip-2', message='state', ...)"
            )
        require_flips(flips)
        self._system = view_of(system)
        self._trials = system.trials
        backend = system.backend
        _check_flips(flips, backend.links)

        self.id = id
        self.flips = flips
        self.faults = (*map(str, flips), *self._others.names)
        """The ids of the flips, and the host faults."""
        slow_motion = self._system.slow_motion
        self.budgets = {
            name: seconds * slow_motion for name, seconds in budgets_with(budgets or {}).items()
        }
        self._options = _Options(drive=drive, aftershock=aftershock, start=start, raises=raises)

        # These change as the trial runs.
        self.begun = False
        self.record: records.Trial | None = None
        self._state = TrialState(
            budgets=self.budgets,
            title=title,
            replay=replay,
            host_faults=self._others.names,
            asserts_recovery=asserts_recovery,
        )

        receivers = sorted({flip.receiver for flip in flips} or set(self._others.hosts))
        self._toxics = TrialToxics(backend, flips, slow_motion)
        self._collector = Collector(self._system, self._toxics.by_name, receivers)
        self._validity = Validity(
            self._system, self._toxics, self._collector, self._state, backend.watch_host()
        )
        self._cleanup = ExitStack()  # releases the system and stops watching the machine
        self._sampling = ExitStack()

    @property
    def _clock(self) -> Time:
        return self._system.backend.clock

    @property
    def started_at(self) -> float:
        """The zero point of the times in the record, on the system's clock."""
        return self._state.start

    @property
    def recovering_since(self) -> float | None:
        """The time from which the record's `recovered_s` counts, on the system's clock."""
        earlier_end = self._state.earlier_end
        return self._state.reverted if earlier_end is None else earlier_end.at

    @contextmanager
    def phases(self) -> Iterator[None]:
        """Disarm every flip if the block raises, and always release the system at the end."""
        try:
            yield
        except BaseException:
            with suppress(ProxyError):  # the proxy may be what failed
                self.revert()
            raise
        finally:
            self._cleanup.close()

    def doubt(self, why: str, *, host: bool = False) -> None:
        """Make the trial INVALID for a reason that the evidence does not show.

        `host` means that the machine is to blame. Only the first reason is kept.
        """
        self._state.doubt = self._state.doubt or why
        self._state.host = self._state.host or host

    # -- before the fault --------------------------------------------------------------------------

    def begin(self) -> None:
        """Check that the system is steady, and arm every flip.

        If the system is not steady, the trial is INVALID.
        Raises InvalidTrial if this trial has already run.
        Raises ProxyError if a flip cannot be armed; none is left armed in that case.
        """
        if self.begun:  # the old receipts still exist and would be mistaken for new ones
            raise InvalidTrial(
                self._with_context(
                    "this trial has already run; create a new one for each `with` block"
                )
            )
        self.begun = True

        with ExitStack() as stack:  # unwinds at once if one of these steps raises
            stack.enter_context(self._system.turn())
            problems = self._prepare_system()
            stack.enter_context(self._validity.host)
            self._collector.begin()
            self._cleanup = stack.pop_all()

        start = self._options.start
        self._state.start = self._clock.now() if start is None else start
        for service in self._collector.spread.silent:
            problems.append(f"the state of {service} is not known")
        if problems:
            self._state.was_unsteady = True
            self.doubt(f"the system was not steady before the flip: {problems[0]}")

        try:
            self._toxics.arm()
            self._others.apply()
            if self.flips:
                self._cleanup.push(self._sampling)
                sampling = self._system.sampling_in_background(self._collector.keep_sample)
                self._sampling.enter_context(sampling)
        except BaseException:
            with self._cleanup, suppress(ProxyError):  # the last toxic may not have been added
                self.revert()
            raise

    def _prepare_system(self) -> list[str]:
        """Wait until the system is ready for the flips, and return what is still wrong."""
        timeout_s = 0.0 if self._system.is_stepped else self._timeout_s("recovered")
        return list(
            await_no_problems(lambda: self._system.prepare(self.flips), self._clock, timeout_s)
        )

    def _timeout_s(self, budget: str) -> float:
        """Return how long to wait for the phase that this budget limits.

        Only the reference cluster waits beyond the budget, so that overruns can be measured.
        """
        if self._system.is_own:
            return wait_for(self.budgets, budget, self._system.slow_motion)
        return self.budgets[budget]

    # -- during the fault --------------------------------------------------------------------------

    def settle(self) -> None:
        """Wait until every flip was delivered and read, then give the damage time to spread."""
        if not self.flips:
            return
        self._sampling.close()  # from here on, the trial itself keeps comparing
        self._state.delivered_late = not self.wait_delivered(self._system.sent_within_s)
        if self._state.delivered_late:
            return
        for _ in range(self._system.drives_after):
            for link in self._collector.delivery.links:
                self.look()  # compare first, because more traffic may overwrite the damage
                self._collector.answers.drive(link)
        self.wait_felt(self._timeout_s("detected"))
        self.go_on()

    def watch(self, seconds: float) -> None:
        """Wait for the flips to be delivered, then send traffic and compare state for this long."""
        if seconds <= 0 or not self.wait_delivered(self._system.sent_within_s):
            return
        deadline = self._clock.now() + seconds * self._system.slow_motion
        while self._clock.now() < deadline:
            for link in self._collector.delivery.links:
                self._collector.answers.drive(link)
            self.go_on()

    def go_on(self) -> None:
        """Let the system run, and compare its state with the baseline after each step."""
        for step in self._system.go_on():
            self._collector.compare_state(step)

    def look(self) -> tuple[Damage, ...]:
        """Compare the state with the baseline. Record the current damage, and return it."""
        return self._collector.compare_state()

    def wait_delivered(self, within_s: float) -> bool:
        """Send traffic until every flip is acknowledged; return whether that happened in time."""
        collector = self._collector

        def drive_and_check() -> bool:
            collector.refresh()
            if self._options.drive and collector.delivery.unsent:
                next_toxic = self._toxics.by_name[min(collector.delivery.unsent)]
                collector.answers.drive(next_toxic.link)
                collector.refresh()
            return collector.delivery.is_complete

        return self._clock.wait_until(drive_and_check, within_s, every_s=POLL_INTERVAL_S)

    def unsent(self) -> tuple[Flip, ...]:
        """Return the flips that have not matched a message yet, according to the proxy."""
        self._collector.refresh()
        unsent_names = self._collector.delivery.unsent
        named_flips = zip(self._toxics.by_name, self.flips, strict=True)
        return tuple(flip for name, flip in named_flips if name in unsent_names)

    def wait_felt(self, within_s: float) -> bool:
        """Return whether every receiver is known to have read its flipped message in time."""
        return self._watch_until(self._collector.all_read, within_s)

    def wait_detected(self, within_s: float, by: str | None = None) -> bool:
        """Return whether the check `by` (default: any) noticed every flipped message in time."""
        return self._watch_until(lambda: None not in self.noticed_after(by), within_s)

    def _watch_until(self, condition: Callable[[], bool], within_s: float) -> bool:
        """Wait, and compare the state meanwhile: the next message may overwrite the damage.

        The reference cluster reports at once that it has read a message, so it needs no looks.
        """
        needs_looks = not (self._system.is_own or self._system.is_stepped)
        look_at = self._clock.now() + LOOK_INTERVAL_S

        def look_and_check() -> bool:
            nonlocal look_at
            if needs_looks and self._clock.now() >= look_at:
                self.look()
                look_at = self._clock.now() + LOOK_INTERVAL_S
            return condition()

        return self._clock.wait_until(look_and_check, within_s, every_s=POLL_INTERVAL_S)

    def noticed_after(self, by: str | None = None) -> tuple[float | None, ...]:
        """Return, for each sent flip, the seconds until the check `by` (default: any) noticed it.

        The entry is None for a flip that was not noticed.
        """
        return self._collector.noticed_after(by) or (None,)

    # -- after the fault ---------------------------------------------------------------------------

    def revert(self, *, await_effect: bool = False) -> None:
        """Remove every fault; safe to call twice.

        With `await_effect`, host faults stay until a probe has noticed them.
        If any toxic cannot be removed, raises the last ProxyError.
        """
        state = self._state
        try:
            self._toxics.disarm(self._collector.delivery.unsent)
            if await_effect:  # only now, because a toxic would disturb the probe
                state.why_untimed = self._others.await_effect(self.budgets["recovered"])
        finally:
            if state.reverted is None:
                state.reverted = self._clock.now()
                state.earlier_end = self._others.first_end()
            self._others.revert()

    def recover(self, *, since_s: float | None = None, budget: str = "recovered") -> None:
        """Wait until the system is steady and undamaged, then read back what was written.

        Damage that remains is called sticky.
        `since_s` is when the recovery began, in seconds of the run; by default, at the revert.
        """
        state = self._state
        spread = self._collector.spread
        state.recovery_budget = budget
        began = state.reverted if since_s is None else state.start + since_s
        was_steady_at_times = self._await_recovery(began)
        self._others.settle()
        if not self.flips:
            # Nodes rightly see a peer differently while it is down. Only what stays is damage.
            self.look()
            spread.forget_repaired()

        # `away` describes the services that the test itself has paused, stopped or killed.
        away = self._system.backend.away()
        if away and spread.silent:
            self.look()  # a silent service may have been stopped during the last comparison
        state.sticky = bool(spread.current_damage)
        state.hung = self._unresponsive_services()
        may_hide_damage = len(spread.silent) > len(state.hung)
        if state.recovered_s is None and not spread.baseline:
            # Without `state()`, only a good probe can show that the receivers still respond.
            may_hide_damage = bool(away)
            state.hung = () if away or was_steady_at_times else self._collector.receivers
        if away:
            state.away = away
            state.mark_not_recovered((*away, *state.problems))

        self._check_stored_data()
        if may_hide_damage and not self._validity.is_harm_proven:
            self.doubt(f"cannot tell whether there is damage: {'; '.join(away)}")

    def _await_recovery(self, began: float | None) -> bool:
        """Record how long the recovery took, or what prevented it.

        Return whether the system was steady at any time.
        """
        state = self._state
        try:
            if self._system.is_stepped:
                # No time passes between the steps of such a system, so one probe decides.
                await_steady(self._recovery_problems, self._clock, budget_s=0.0, probes=1)
                state.recovered_s = 0.0
                return True
            steady = await_steady(
                self._recovery_problems,
                self._clock,
                budget_s=self._recovery_timeout_s(),
                every_s=EVERY_S * self._system.slow_motion,
                for_s=self._system.steady_s,
                give_up=self._is_beyond_recovery,
            )
        except NotSteadyError as error:
            state.problems = error.missing
            return error.came_back
        working_since = steady.working_since(self._system.first_probe_s)
        took_s = working_since - (began or working_since)
        state.recovered_s = round(max(0.0, took_s), 6)
        return True

    def _is_beyond_recovery(self) -> bool:
        """Return whether damage has reached every service, and is known to stay."""
        spread = self._collector.spread
        damaged = {damage.service for damage in spread.current_damage}
        return damaged == spread.baseline.keys() and self._system.is_beyond_recovery()

    def _recovery_timeout_s(self) -> float:
        budget = self._state.recovery_budget
        if not self.flips:
            return 2 * wait_for(self.budgets, budget, self._system.slow_motion)
        if self.look():
            return self.budgets[budget]
        # An undamaged system gets more time, so that a slow recovery can still be measured.
        return 2 * self._timeout_s(budget)

    def _recovery_problems(self) -> Iterator[str]:
        """Yield a line for each reason why the system has not recovered yet."""
        problems = list(self._system.steady())
        yield from problems
        if problems and not self.flips:
            return  # only the final state matters, and reading it would delay the next probe
        yield from map(str, self.look())
        for service in self._unresponsive_services():
            if service in self._collector.spread.lagging:
                yield f"{service} is behind"
            else:
                yield f"{service} does not answer"

    def _unresponsive_services(self) -> tuple[str, ...]:
        """Return the silent services, except for those that the test itself took down."""
        silent = self._collector.spread.silent
        if not silent:
            return ()
        away = self._system.backend.away()  # lines such as "db is paused"
        unresponsive = []
        for service in silent:
            if not any(line.startswith(f"{service} ") for line in away):
                unresponsive.append(service)
        return tuple(unresponsive)

    def _check_stored_data(self) -> None:
        damaged = self._collector.read_again()
        if not damaged:
            return
        self._state.stored = True
        self._state.sticky = True
        self._state.mark_not_recovered(
            f"{answer.request} {describe_damage(answer)}" for answer in damaged
        )

    def aftershock(self) -> None:
        """Cause an ordinary event, to see whether damage survives it or latent damage appears."""
        state = self._state
        collector = self._collector
        if self._had_visible_effect() and not state.sticky:
            return  # the flip's effect was already observed, and left no damage

        # Collect lost log lines and read messages now, because a restart erases both.
        self.doubt("; ".join(collector.host_problems()))
        collector.all_read()

        for step in self._system.aftershock():
            collector.compare_state(step)
        if collector.spread.silent and not state.hung:
            # The values of a service that is still starting are not known yet.
            timeout_s = 0.0 if self._system.is_stepped else self._system.restart_within_s
            self._clock.wait_until(self._all_respond_or_one_crashed, timeout_s, every_s=EVERY_S)
            state.hung = self._unresponsive_services()

        damaged = () if self._system.is_stepped else self._read_after_aftershock()
        if state.sticky:
            state.survives_aftershock = bool(self.look() or damaged)
        else:
            state.latent = bool(collector.spread.all_damage or damaged)

    def _had_visible_effect(self) -> bool:
        collector = self._collector
        # A log line is not a rejection: a service may log an error and use the message anyway.
        was_rejected = any(detection.by != "log" for detection in collector.detections())
        return bool(
            was_rejected
            or collector.spread.all_damage
            or self._state.problems
            or collector.lost_requests
            or collector.hung_requests
            or collector.crashed()
        )

    def _all_respond_or_one_crashed(self) -> bool:
        self.look()
        return not self._unresponsive_services() or bool(self._collector.crashed())

    def _read_after_aftershock(self) -> tuple[Answer, ...]:
        """Wait until the system works again, and return the damage that clients then find."""
        state = self._state
        problems = await_no_problems(
            self._system.steady,
            self._clock,
            self._system.restart_within_s,
            give_up=self._collector.crashed,
        )
        if problems and not state.sticky:
            state.mark_not_recovered(problems)
            state.hung = state.hung or self._collector.receivers
        return self._collector.read_again()

    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """Judge the evidence, then store and return the record.

        `sticky` overrides what `recover` found.
        """
        if sticky is not None:
            self._state.sticky = sticky
        self._collector.end()
        self._state.excused_by = self._validity.excuse_late_recovery()
        if reason := self._validity.why_invalid():
            self.doubt(reason, host=bool(self._validity.blame_host()))
        self.record = make_record(self.id, self.flips, self._state, self._collector)
        self._cleanup.close()
        return self.record

    def snapshot(self, why: str) -> records.Trial:
        """Return the evidence so far, as a record that is INVALID for the reason `why`."""
        self._collector.refresh()
        state = msgspec.structs.replace(self._state, doubt=self._state.doubt or why)
        return make_record(self.id, self.flips, state, self._collector)

    def _with_context(self, message: str) -> str:
        """Add the flips and the replay command to an error message."""
        lines = [message]
        lines += [f"flip: {flip}" for flip in self.flips]
        if self._state.replay:
            lines.append(f"replay: {self._state.replay}")
        return "\n".join(lines)
