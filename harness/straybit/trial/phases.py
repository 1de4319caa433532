"""One trial on any system:
check that it is steady, arm the flips, collect evidence, revert, recover, judge.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from straybit.backends.stalls import describe_stall
from straybit.compat.clusters import accepts_cluster
from straybit.journal import records
from straybit.target import QUIET_S, Answer, System
from straybit.trial.budgets import budgets_with, wait_for
from straybit.trial.errors import InvalidTrial
from straybit.trial.evidence import Collector, damage_in
from straybit.trial.flips import check_flip, require_flips, toxic_of
from straybit.trial.guard import Guard
from straybit.trial.record import TrialState, is_misled, make_record
from straybit.trial.spread import Damage
from straybit.trial.steady import EVERY_S, PROBES, NotSteadyError, await_nothing_wrong, await_steady
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip
from straybit_faults.receipt import undone

LOOK_EVERY_S = 0.02


class Phases:
    """Plays a trial, phase by phase, and collects the evidence.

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
    ) -> None:
        if not flips:
            raise ValueError(
                "a trial needs a flip, such as BitFlip('gossip-1:gossip-2', message='state', ...)"
            )
        require_flips(flips)
        self._system = system.apart() if system.is_own else Guard(system)
        self._trials = system.trials
        self._backend = system.backend
        self._clock = self._backend.clock
        for flip in flips:
            check_flip(flip, self._backend.links)
        if len(set(map(str, flips))) < len(flips):
            raise ValueError(
                "two flips of a trial are the same, and the second would undo the first; "
                "leave one out"
            )
        self.id = id
        self.flips = flips
        self.budgets = budgets_with(budgets or {})
        self.begun = False
        self._is_late = False
        self.record: records.Trial | None = None
        self._raises = raises
        self._drive = drive
        self._aftershock = aftershock
        self._start = start
        number = next(self._backend.serials)
        self._toxics = {
            f"t{number:05}-{i}": toxic_of(flip, self._backend.links) for i, flip in enumerate(flips)
        }
        self._armed: list[tuple[str, str]] = []
        self._unread: dict[str, str] = {}
        self._watching = ExitStack()
        self._receivers = tuple(sorted({flip.receiver for flip in flips}))
        self._seen = Collector(self._system, self._toxics, self._receivers)
        self._host = self._backend.watch_host()
        self._course = TrialState(budgets=self.budgets, title=title, replay=replay)

    @contextmanager
    def phases(self) -> Iterator[None]:
        """Disarm every flip if the block raises; in any case, release the system at the end."""
        try:
            yield
        except BaseException:
            with suppress(ProxyError):  # the proxy may be what failed
                self.revert()
            raise
        finally:
            self._watching.close()

    def begin(self) -> None:
        """Check that the system is steady, and arm every flip.

        If the system is not steady, the trial is INVALID.
        Raises ProxyError, with nothing left armed,
        and InvalidTrial if this trial was already played.
        """
        if self.begun:  # the old receipts still exist and would be mistaken for new ones
            raise InvalidTrial(
                self._say("this trial has already run; create a new one for each `with` block")
            )
        self.begun = True
        with ExitStack() as stack:  # undone at once if one of these raises
            stack.enter_context(self._system.turn())
            within_s = 0.0 if self._system.is_stepped else self._wait_s("recovered")
            doubts = await_nothing_wrong(
                lambda: self._system.prepare(self.flips), self._clock, within_s
            )
            stack.enter_context(self._host)
            self._seen.begin()
            self._watching = stack.pop_all()
        self._course.start = self._clock.now() if self._start is None else self._start
        doubts = (
            *doubts,
            *(f"the state of {name} is not known" for name in self._seen.spread.silent),
        )
        if doubts:
            self.doubt(f"the system was not steady before the flip: {doubts[0]}")
        try:
            for name, toxic in self._toxics.items():
                self._armed.append((toxic.link, name))  # the proxy may add it and answer too late
                toxic.arm(self._backend.proxy, name)
        except BaseException:
            with self._watching, suppress(ProxyError):  # the last toxic may not have been added
                self.revert()
            raise

    def _wait_s(self, budget: str) -> float:
        """Return how long to wait for a phase.

        Only the reference cluster is known to be worth a longer wait.
        """
        return wait_for(self.budgets, budget) if self._system.is_own else self.budgets[budget]

    def doubt(self, why: str, *, host: bool = False) -> None:
        """Make the trial INVALID for a reason that the evidence does not show.

        `host` blames the machine.
        """
        self._course.doubt = self._course.doubt or why
        self._course.host = self._course.host or host

    def settle(self) -> None:
        """Wait until every flip was delivered and read,
        then let time pass so that damage can spread.
        """
        self._is_late = not self.wait_delivered(self._system.sent_within_s)
        if not self._is_late:
            for link in self._seen.links * self._system.drives_after:
                self.look()  # more traffic can also undo damage
                self._seen.drive(link)
            self.wait_felt(self._wait_s("detected"))
            self.go_on()

    def watch(self, seconds: float) -> None:
        """Once the flip was delivered,
        send traffic and compare the system's state for this long.
        """
        if seconds <= 0 or not self.wait_delivered(self._system.sent_within_s):
            return
        until = self._clock.now() + seconds
        while self._clock.now() < until:
            for link in self._seen.links:
                self._seen.drive(link)
            self.go_on()

    def go_on(self) -> None:
        """Let the system run, and compare its state after each step."""
        for step in self._system.go_on():
            self._seen.look(step)

    def revert(self) -> None:
        """Remove every toxic; safe to call twice.

        If some cannot be removed, raises the last ProxyError.
        """
        failed: ProxyError | None = None
        for link, name in self._armed:
            if name in self._seen.unsent:
                self._unread[name] = self._why_unread(link, name)
            try:
                self._backend.proxy.remove_toxic(link, name)
            except ProxyError as error:
                failed = error
        self._armed.clear()
        self._course.reverted = self._course.reverted or self._clock.now()
        if failed is not None:
            raise failed

    def _why_unread(self, link: str, name: str) -> str:
        """Return why the proxy could not read the messages on a link, or an empty string.

        It forgets removed toxics.
        """
        with suppress(ProxyError):  # not every proxy knows why
            proxy = self._backend.proxy.proxies().get(link)
            if proxy is not None:
                return "; ".join(
                    why for toxic in proxy.toxics if toxic.name == name for why in toxic.unread
                )
        return ""

    def recover(self, *, since_s: float | None = None, budget: str = "recovered") -> None:
        """Wait until the system is steady and undamaged, then read again what was written.

        What remains is sticky.
        An undamaged system gets at least twice the budget,
        so that a slow recovery can still be measured.
        `since_s` is the time, in seconds of the run, from which recovery counts;
        by default the time of the revert.
        """
        course = self._course
        course.recovery = budget
        began = course.reverted if since_s is None else since_s + course.start
        budget_s, probes, for_s, came_back = 0.0, 1, 0.0, False
        if not self._system.is_stepped:
            budget_s, probes = (
                self.budgets[budget] if self.look() else 2 * self._wait_s(budget),
                PROBES,
            )
            for_s = self._system.steady_s
        try:
            steady = await_steady(
                self._wrong, self._clock, budget_s=budget_s, probes=probes, for_s=for_s
            )
            took_s = 0.0 if self._system.is_stepped else steady.since - (began or steady.since)
            course.recovered_s = round(max(0.0, took_s), 6)
        except NotSteadyError as error:
            course.missing, came_back = error.missing, error.came_back
        away = self._backend.away()
        if (
            away and self._seen.spread.silent
        ):  # a silent service may have been stopped during the last look
            self.look()
        course.sticky = bool(self._seen.spread.now)
        course.hung = self._silent()
        is_unseen = len(self._seen.spread.silent) > len(course.hung)
        if (
            course.recovered_s is None and not self._seen.spread.golden
        ):  # nothing shows that the receivers answer
            is_unseen = bool(away)
            course.hung = () if away or came_back else self._receivers
        if away:
            course.away, course.missing, course.recovered_s = away, (*away, *course.missing), None
        if damaged := self._seen.read_again():
            course.stored = course.sticky = True
            course.missing, course.recovered_s = (
                tuple(f"{a.request} {damage_in(a)}" for a in damaged),
                None,
            )
        is_proven = (
            self._is_damaged
            or any(map(is_misled, self._seen.answers))
            or self._seen.crashed()
            or course.hung
        )
        if is_unseen and not is_proven:
            self.doubt(f"nobody knows whether there is damage: {'; '.join(away)}")

    def _wrong(self) -> Iterator[str]:
        """Yield a line for everything that keeps the system from having recovered."""
        yield from self._system.steady()
        yield from map(str, self.look())
        late = self._seen.spread.late
        yield from (
            f"{name} {'is behind' if name in late else 'does not answer'}"
            for name in self._silent()
        )

    def _all_answer(self) -> bool:
        """Return whether no answer is outstanding: every service answers, or one has crashed."""
        self.look()
        return not self._silent() or bool(self._seen.crashed())

    def _silent(self) -> tuple[str, ...]:
        """Return the services that did not answer at the last look,
        except those that a test took away.
        """
        silent = self._seen.spread.silent
        away = self._backend.away() if silent else ()
        return tuple(
            name for name in silent if not any(line.startswith(f"{name} ") for line in away)
        )

    def aftershock(self) -> None:
        """Cause an ordinary event, to see whether damage survives it or latent damage appears."""
        course, seen = self._course, self._seen
        is_refused = any(
            one.by != "log" for one in seen.detections()
        )  # a service may log an error and go on
        is_seen = (
            seen.spread.ever
            or course.missing
            or seen.lost
            or seen.hung
            or seen.crashed()
            or is_refused
        )
        if is_seen and not course.sticky:
            return
        self.doubt(
            "; ".join(seen.host_troubles())
        )  # a restarted service forgets how many log lines it lost
        seen.all_felt()  # and which messages it read
        for step in self._system.aftershock():
            seen.look(step)
        if (
            seen.spread.silent and not course.hung
        ):  # the values of a service that is still starting are not known
            within_s = 0.0 if self._system.is_stepped else self._system.restart_within_s
            self._clock.wait_until(self._all_answer, within_s, every_s=EVERY_S)
            course.hung = self._silent()
        damaged = () if self._system.is_stepped else self._read_after()
        if course.sticky:
            course.survives = bool(self.look() or damaged)
        else:
            course.latent = bool(seen.spread.ever or damaged)

    def _read_after(self) -> tuple[Answer, ...]:
        """Wait until the system works after the aftershock,
        and return the damage that clients then find.
        """
        course, within_s = self._course, self._system.restart_within_s
        missing = await_nothing_wrong(
            self._system.steady, self._clock, within_s, give_up=self._seen.crashed
        )
        if missing and not course.sticky:
            course.missing, course.recovered_s = missing, None
            course.hung = course.hung or self._receivers
        return self._seen.read_again()

    def finish(self, *, sticky: bool | None = None) -> records.Trial:
        """Judge the evidence, and store and return the record.

        `sticky` overrides what `recover` found.
        """
        if sticky is not None:
            self._course.sticky = sticky
        self._seen.end()
        if why := self._why_invalid():
            self.doubt(why, host=bool(self._blame_host()))
        self.record = make_record(self.id, self.flips, self._course, self._seen)
        self._watching.close()
        return self.record

    # -- waiting for evidence ----------------------------------------------------------------------

    def wait_delivered(self, within_s: float) -> bool:
        """Return whether every receiver's kernel acknowledged its flip in time;
        send traffic until then.
        """

        def done() -> bool:
            self._seen.refresh()
            if self._drive and self._seen.unsent:
                self._seen.drive(self._toxics[min(self._seen.unsent)].link)
                self._seen.refresh()
            return self._seen.delivered

        return self._clock.wait_until(done, within_s, every_s=LOOK_EVERY_S)

    def unsent(self) -> tuple[Flip, ...]:
        """Return the flips that have not found a message yet, according to the proxy."""
        self._seen.refresh()
        left = self._seen.unsent
        return tuple(
            flip for name, flip in zip(self._toxics, self.flips, strict=True) if name in left
        )

    def wait_felt(self, within_s: float) -> bool:
        """Return whether every receiver is known to have read the flipped message in time."""
        return self._clock.wait_until(self._seen.all_felt, within_s, every_s=LOOK_EVERY_S)

    def wait_detected(self, within_s: float, by: str | None = None) -> bool:
        """Return whether every flipped message was noticed in time,
        by anyone or by the defence `by`.
        """
        return self._clock.wait_until(
            lambda: None not in self.noticed_after(by), within_s, every_s=LOOK_EVERY_S
        )

    def noticed_after(self, by: str | None = None) -> tuple[float | None, ...]:
        """Return, for each sent flip, the seconds until `by` (default: any defence) noticed it.

        None if it did not.
        """
        return self._seen.noticed_after(by) or (None,)

    def look(self) -> tuple[Damage, ...]:
        """Return what is wrong in the system now, and remember it for the verdict."""
        return self._seen.look()

    # -- what makes it INVALID ---------------------------------------------------------------------

    def _why_invalid(self) -> str:
        """Return why this trial proves nothing, or an empty string if it is valid."""
        return next(self._flaws(), "")

    def _flaws(self) -> Iterator[str]:
        seen = self._seen
        yield from seen.host_troubles()
        if self._course.doubt:
            yield self._course.doubt
        for name in sorted(seen.unsent):
            came = self._system.came(self._toxics[name].link)
            with suppress(ProxyError):  # not every proxy knows why
                if why := self._backend.proxy.missed(name) or self._unread.get(name):
                    yield why
            what = f"no message came that matches {self._toxics[name].flip}"
            yield f"{what}; what came: {came}" if came else what
        if not seen.delivered:
            yield "a flip was sent, and its receiver never acknowledged it"
        if undone(seen.receipts):
            yield "the flips cancel each other: every byte arrived as it was sent"
        if self._is_late:
            yield "a flip was delivered too late to observe its effect"
        is_deaf = (
            not self._is_damaged and not seen.all_felt()
        )  # damage proves that somebody read the message
        if is_deaf and (deaf := seen.deaf - {*seen.crashed(), *self._course.hung}):
            yield f"{', '.join(sorted(deaf))} acknowledged the flipped message and never read it"
        if seen.is_doubtful and not (self._is_damaged or seen.crashed() or seen.detections()):
            yield (
                f"{seen.unattributed()[-1]}: "
                "this trial may have caused it again, so play it on a new system"
            )
        if why := self._blame_host():
            yield why

    def _blame_host(self) -> str:
        """Return why the machine may have hidden or caused what was seen,
        or an empty string if it cannot have.

        A service that ended by itself has crashed, however busy the machine was.
        In a reference cluster, damage always counts, because a slow machine cannot cause it.
        In any other system, servers may have marked each other as failed,
        and changed values because of that.
        """
        course = self._course
        is_proven = bool(self._seen.crashed()) or (self._system.is_own and self._is_damaged)
        if self._system.is_stepped or is_proven:
            return ""
        if self._host.late_s > QUIET_S:
            unseen = "in which a wrong value could come and go unseen"
            doubt = "which may have caused the damage" if self._is_damaged else unseen
            return f"{describe_stall(self._host.late_s)}, {doubt}"
        is_late = (course.recovered_s or 0.0) > self.budgets[course.recovery]
        is_slow = is_late or (
            bool(course.hung or (course.missing and not course.away)) and not course.sticky
        )
        excuse = self._excuse(came=is_late and self._is_within_twice_the_budget) if is_slow else ""
        return f"{excuse}, which may have delayed the recovery" if excuse else ""

    def _excuse(self, *, came: bool) -> str:
        """Return why the machine may have caused a delay, or an empty string if it cannot have.

        `came` means that the awaited event happened, but late.
        Busy processors can only explain that case.
        """
        return self._host.excuse or (self._host.overload if came else "")

    @property
    def _is_within_twice_the_budget(self) -> bool:
        """Whether the system recovered soon enough for busy processors to explain a delay."""
        took_s = self._course.recovered_s
        return took_s is not None and took_s <= 2 * self.budgets[self._course.recovery]

    @property
    def _is_damaged(self) -> bool:
        return bool(self._seen.spread.ever or self._course.stored)

    def _say(self, text: str) -> str:
        flips = [f"flip: {flip}" for flip in self.flips]
        return "\n".join(
            [text, *flips, *([f"replay: {self._course.replay}"] if self._course.replay else [])]
        )
