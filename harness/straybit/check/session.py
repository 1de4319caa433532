"""A complete check: unharmed runs, flips, verdicts. Tests and commands share it.

Theory of operation.
A *subject* is anything that can run repeatedly and reports whether it passed: a test, or a command. A `Runner` runs it.
`CheckSession.record` runs each subject three times unharmed; `recording` finds the messages that all runs sent.
If what it leaves behind is compared, it runs a fourth time, after all others.
`plan.draw` then draws bits of these messages, and `CheckSession.repeat` runs the subject once more for each:

    runner.prepare()   fixtures; nothing is flipped yet
    links.arm()        one bit of one message
    runner.call()      the test function, or the command
    links.exchange()   what the links carried; messages that follow are not changed
    runner.state()     what the subject left behind, if that can be read
    runner.finish()    fixtures again
    links.receipt()    proof that the flip was delivered

`evidence` compares what the links carried with the unharmed runs, and `judge` decides how the repetition ended.
After any effect, the subject runs unharmed, in a new process if necessary, so that no repetition affects another.
A flip without an effect may also leave something behind, such as half a reply on a pooled connection.
So the first effect after such a flip is tried again.
A finding counts only if the same flip produces it twice.

`files` and `terminal` present the `Result`. A new kind of subject needs only a `Runner`:

    with closing(ProxyProcess()) as proxy:
        session = CheckSession(ProxyLinks(proxy.address), runner, seed=7)
        session.record(["npm test"])
        session.run(flips=500)
        result = session.result()
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import count

import msgspec

from straybit.check.change import changed_value
from straybit.check.digests import FlippedBytes, damage_in
from straybit.check.evidence import Located, locate, wire_evidence
from straybit.check.explain import TLS, Believer, Explanation, FlippedRun, explain, is_unread
from straybit.check.judge import Ending, Failure, FlipEvidence, ending_of
from straybit.check.links import ProxyLinks
from straybit.check.outside import seen_from_outside
from straybit.check.plan import Candidate, Shot, ValueKey, draw, value_at
from straybit.check.reading import Exchange, Sent
from straybit.check.recording import Recording, record
from straybit.check.repetition import Repetition
from straybit.check.result import MORE_TIME, Result, Skipped
from straybit.check.runner import CallTrace, Inside, OutOfTimeError, Runner
from straybit.check.values import is_settled
from straybit.state.facts import StateError, StoredFacts, UsualFacts, differences, expect
from straybit_faults.receipt import Receipt

UNHARMED_RUNS = 3
"""Number of unharmed runs. The first fills caches and pools, and the others are compared."""

SLOW = 10
"""A repetition hangs if it takes this many times as long as the slowest unharmed run, and at least `HANG_S`."""
HANG_S = 2.0

FIRST_RUN_S = 600.0
"""Time limit of an unharmed run, whose normal duration is not known yet."""

FINISH_S = 10.0
"""Time limit for cleaning up after a flip: a connection may wait for ever for the rest of an answer."""

FINDINGS = frozenset({Ending.HUNG, Ending.RETURNED, Ending.STORED})
"""Endings that are reported only if the same flip produces them twice."""


class _Run(msgspec.Struct, frozen=True, kw_only=True):
    """One run of a subject, with or without a flip."""

    took_s: float = 0.0
    exchange: Exchange = Exchange()
    failure: Failure | None = None
    hung: bool = False
    receipt: Receipt | None = None
    state: StoredFacts | None = None
    seen: CallTrace | None = None


class CheckSession:
    """Records subjects and repeats them with flipped bits.

    `inside` looks into the subjects' process. Without it, a value is protected if every flip was noticed.
    `only` names the links to flip on; none means all. `control` does everything except change the bit.
    `on_repetition` is called after each flip.
    """

    def __init__(
        self,
        links: ProxyLinks,
        runner: Runner,
        *,
        inside: Inside | None = None,
        seed: int = 0,
        only: Collection[str] = (),
        control: bool = False,
        on_repetition: Callable[[Repetition], None] = lambda _: None,
    ) -> None:
        self.links = links
        self.runner = runner
        self.inside = inside
        self.seed = seed
        self.only = only
        self.control = control
        self.on_repetition = on_repetition
        self.recordings: dict[str, Recording] = {}
        self.states: dict[str, UsualFacts | None] = {}
        self.skipped: list[Skipped] = []
        self.repetitions: list[Repetition] = []
        self.began = time.monotonic()
        self.flipping_s = 0.0
        self._is_clean = True
        """Whether a subject ran unharmed since the last flip."""
        self._listed: dict[str, int] = {}
        """The number of exceptions of `straybit_integrity_errors` in unharmed runs."""
        self._usual: dict[str, Collection[str]] = {}
        """All exceptions in a followed run without a flip."""
        self._explained: dict[tuple[object, ...], Explanation] = {}
        """What earlier flips in a value showed, by the way in which the test ended."""
        self._flips: dict[ValueKey, list[Repetition]] = {}
        self._unharmed: Sequence[Located] = ()
        """The unharmed runs of the flip that is being repeated."""

    # -- unharmed runs -------------------------------------------------------------------------------------------

    def record(self, subjects: Iterable[str]) -> None:
        """Run each subject unharmed, and skip those that do not pass every time, or in time."""
        states: dict[str, list[StoredFacts | None]] = {}
        for subject in subjects:
            runs = []
            for _ in range(UNHARMED_RUNS):
                try:
                    run = self._run(subject, FIRST_RUN_S)
                except OutOfTimeError:
                    self._skip(subject, f"did not end in time when it was repeated; {MORE_TIME}")
                    break
                if run.failure is not None or run.hung:
                    self._skip(subject, f"does not pass every time: {_words(run)}")
                    break
                runs.append(run)
            else:
                seen = [run.seen for run in runs if run.seen is not None]
                checksums = {digest for one in seen for digest in one.noted.made}
                self.recordings[subject] = record(subject, [(run.exchange, run.took_s) for run in runs], checksums)
                self._listed[subject] = max((one.listed for one in seen), default=0)
                states[subject] = [run.state for run in runs[1:]]
        self._expect(states)

    def _expect(self, states: Mapping[str, list[StoredFacts | None]]) -> None:
        """Compare the states with one more, of another second and after all other subjects ran.

        Otherwise a time among the data, or what another subject left there, would look like the effect of a flip.
        """
        if any(None not in known for known in states.values()):
            time.sleep(1 - time.time() % 1)
        for subject, known in states.items():
            late = self._run(subject, FIRST_RUN_S) if None not in known else _Run()
            if late.failure is not None or late.hung:
                del self.recordings[subject]
                self._skip(subject, f"does not pass every time: {_words(late)}")
            else:
                self.states[subject] = expect([*known, late.state])

    def targets(self) -> tuple[Candidate, ...]:
        """All messages that can be flipped."""
        every = (target for recording in self.recordings.values() for target in recording.targets)
        return tuple(target for target in every if not self.only or target.sent.link in self.only)

    # -- flips ---------------------------------------------------------------------------------------------------

    def run(
        self,
        flips: int,
        time_s: float | None = None,
        *,
        only: Callable[[ValueKey], bool] = lambda _: True,
        is_settled: Callable[[Sequence[Repetition]], bool] = is_settled,
    ) -> None:
        """Repeat subjects with up to `flips` flipped bits, one at a time, for `time_s` at most.

        `only` chooses values. This ends earlier if `is_settled` says of the flips in each that they are enough.
        """
        began = time.monotonic() - self.flipping_s
        deadline = None if time_s is None else time.monotonic() + time_s
        limit = len(self.repetitions) + flips
        shots = self._controls() if self.control else self._draw(only, is_settled)
        while len(self.repetitions) < limit and (deadline is None or time.monotonic() < deadline):
            shot = next(shots, None)
            if shot is None:
                break
            if shot.test in self.recordings:  # it may have been dropped since
                one = self.repeat(shot)
                self.repetitions.append(one)
                self._flips.setdefault(one.shot.value_key, []).append(one)  # it may have hit another value
                self.on_repetition(one)
            self.flipping_s = time.monotonic() - began

    def _draw(
        self, only: Callable[[ValueKey], bool], is_settled: Callable[[Sequence[Repetition]], bool]
    ) -> Iterator[Shot]:
        """Yield flips in values that are not settled, without those that an earlier call of `run` has tried."""
        tried = {(one.shot.test, one.shot.flip) for one in self.repetitions}
        shots = draw(
            self.targets(),
            self.seed,
            is_settled=lambda key: not only(key) or is_settled(self._flips.get(key, ())),
        )
        return (shot for shot in shots if (shot.test, shot.flip) not in tried)

    def _controls(self) -> Iterator[Shot]:
        """Yield flips that change nothing, without end: each shows again whether a test is flaky."""
        for seed in count(self.seed):
            shots = draw(self.targets(), seed, control=True)
            first = next(shots, None)
            if first is None:
                return
            yield first
            yield from shots

    def repeat(self, shot: Shot) -> Repetition:
        """Run one subject with one flipped bit. After an effect, do it again, and find out who noticed."""
        was_clean = self._is_clean
        self._unharmed = [locate(shot, exchange) for exchange in self.recordings[shot.test].exchanges]
        first = self._observe(shot)
        if first.evidence.has_effect and not was_clean and shot.test in self.recordings:
            first = self._observe(shot)  # an earlier flip may be the cause
        if not shot.control and first.evidence.delivered:
            first, is_certain = self._explain(shot, first)
        else:
            is_certain = True
        ending = ending_of(first.evidence)
        sent, usual = first.sent, self._unharmed[-1].message
        if sent is not None and usual is not None and sent.data != usual.data:  # values may have moved
            found = value_at(sent, shot.field, shot.bit)
            shot = (
                shot if found == value_at(usual, shot.field, shot.bit) else msgspec.structs.replace(shot, value=found)
            )
        return Repetition(
            shot=shot,
            ending=ending,
            evidence=first.evidence,
            receipt=first.receipt,
            change=None if sent is None else changed_value(sent, shot.field, shot.bit),
            differences=first.differences,
            confirmed=is_certain or ending not in FINDINGS,
        )

    def _explain(self, shot: Shot, first: FlippedRun) -> tuple[FlippedRun, bool]:
        """Add to the evidence who noticed the flip, and return whether the same flip has the same effect twice."""
        if shot.is_encrypted:  # a record without any effect was never read, such as the one that ends a connection
            is_read = first.evidence.has_effect
            return first.with_evidence(check=TLS if is_read else "", is_unread=not is_read), True
        if self.inside is None or first.seen is None:
            first = self._from_outside(shot, first)
            ending = ending_of(first.evidence)
            return first, ending not in FINDINGS or self._happens_again(shot, ending)
        if is_unread(first, _damage(shot, first.sent)):
            return first.with_evidence(is_unread=True), True
        if not (first.evidence.has_effect or first.seen.noted.of_damage or first.seen.listed > self._listed[shot.test]):
            return first, True
        key = (shot.test, shot.value_key, first.end, bool(first.seen.noted.of_damage), first.seen.listed)
        if key not in self._explained or not (shot.value and self._explained[key].is_certain):
            self._explained[key] = explain(
                first,
                lambda believer: self._again(shot, believer),
                listed=self._listed[shot.test],
                usual=lambda: self._usual_exceptions(shot.test),
            )
        found = self._explained[key]
        return first.with_evidence(check=found.check, raised=found.raised, is_wrong=found.is_wrong), found.is_certain

    def _from_outside(self, shot: Shot, found: FlippedRun) -> FlippedRun:
        change = None if found.sent is None else changed_value(found.sent, shot.field, shot.bit)
        usual = self.states.get(shot.test)
        evidence = seen_from_outside(
            found.evidence,
            change,
            is_impartial=self.runner.is_impartial,
            is_compared=usual is not None and usual.has_content and not usual.has_gaps,
        )
        return msgspec.structs.replace(found, evidence=evidence)

    def _happens_again(self, shot: Shot, ending: Ending) -> bool:
        if shot.test not in self.recordings:
            return False
        return ending_of(self._from_outside(shot, self._observe(shot)).evidence) is ending

    def _again(self, shot: Shot, believer: Believer) -> FlippedRun | None:
        """Repeat a flip and follow the test."""
        found = self._observe(shot, believer=believer, follows=True) if shot.test in self.recordings else None
        return found if found is not None and found.evidence.delivered and found.seen is not None else None

    def _usual_exceptions(self, subject: str) -> Collection[str]:
        """Return the exceptions that a subject raises and catches without a flip."""
        if subject not in self._usual:
            run = self._run(subject, self._limit_s(subject), follows=True) if subject in self.recordings else _Run()
            self._usual[subject] = () if run.seen is None else frozenset(run.seen.raised)
        return self._usual[subject]

    def _observe(self, shot: Shot, *, believer: Believer = Believer.NOBODY, follows: bool = False) -> FlippedRun:
        """Run a subject with a flip, and without one after any effect."""
        run = self._run(shot.test, self._limit_s(shot.test), shot, believer=believer, follows=follows)
        flipped = locate(shot, run.exchange)
        wrong = differences(self.states[shot.test], run.state)
        evidence = FlipEvidence(
            delivered=run.receipt is not None,
            hung=run.hung,
            wire=wire_evidence(shot, flipped, self._unharmed),
            failure=run.failure,
            state_differs=bool(wrong),
        )
        if evidence.has_effect:
            self._heal(shot.test)
        self._is_clean = (evidence.has_effect and shot.test in self.recordings) or shot.control
        return FlippedRun(
            evidence=evidence,
            exchange=run.exchange,
            sent=flipped.message,
            seen=run.seen,
            differences=wrong,
            receipt=run.receipt,
        )

    def _limit_s(self, subject: str) -> float:
        return max(HANG_S, SLOW * self.recordings[subject].took_s)

    def _heal(self, subject: str) -> None:
        """Make sure that a flip left nothing behind. Skip the subject from now on if a new process does not help."""
        if not self._trouble(subject):
            return
        self.runner.renew()
        if trouble := self._trouble(subject) and self._trouble(subject):  # the first run of a process fills caches
            del self.recordings[subject]
            why = "no longer passes without a flip, even in a new process; a flip may have left lasting damage"
            self._skip(subject, f"{why}: {trouble}")

    def _trouble(self, subject: str) -> str:
        """Run a subject without a flip, and return what is wrong; an empty string if nothing is."""
        run = self._run(subject, self._limit_s(subject), watch=False)
        if run.failure is not None or run.hung:
            return _words(run)
        return next(iter(differences(self.states[subject], run.state)), "")

    # -- one run -------------------------------------------------------------------------------------------------

    def _run(
        self,
        subject: str,
        limit_s: float,
        shot: Shot | None = None,
        *,
        watch: bool = True,
        believer: Believer = Believer.NOBODY,
        follows: bool = False,
    ) -> _Run:
        failure = self.runner.prepare(subject)
        if failure is not None:
            self.runner.finish(FINISH_S, self.links.cut)
            return _Run(failure=failure)
        if self.inside is not None:
            damage = None if shot is None else _damage(shot, self._unharmed[-1].message)
            damage = damage.reverse() if damage is not None and believer is Believer.SENDER else damage
            self.inside.watch(damage, believes=believer is not Believer.NOBODY, follows=follows)
        if shot is not None:
            self.links.arm(shot)
        began = time.monotonic()
        hung = False

        def cut() -> None:
            nonlocal hung
            hung = True
            self.links.cut()

        failure = self.runner.call(limit_s, cut)
        took_s = time.monotonic() - began
        exchange = self.links.exchange(began) if watch else Exchange()
        state = self._state(after_flip=shot is not None or not watch)
        failure = self.runner.finish(FIRST_RUN_S if shot is None else FINISH_S, self.links.cut) or failure
        seen = self.inside.seen() if self.inside is not None and watch else None
        receipt = None if shot is None else self.links.receipt()
        return _Run(
            took_s=took_s,
            exchange=exchange,
            failure=failure,
            hung=hung,
            receipt=receipt,
            state=state,
            seen=seen,
        )

    def _state(self, *, after_flip: bool) -> StoredFacts | None:
        """Read the state. If it cannot be read after a flip, that is a difference."""
        try:
            return self.runner.state()
        except StateError as error:
            if not after_flip:
                raise
            return {"state": str(error)}

    def _skip(self, subject: str, why: str) -> None:
        self.skipped.append(Skipped(subject, why))

    def result(self) -> Result:
        """Return the result so far."""
        recordings = self.recordings.values()
        known = {subject: state for subject, state in self.states.items() if state is not None}
        return Result(
            seed=self.seed,
            began=self.began,
            targets=self.targets(),
            repetitions=tuple(self.repetitions),
            skipped=tuple(self.skipped),
            not_reached=tuple(sorted({kind for recording in recordings for kind in recording.not_reached})),
            has_state=any(state is not None for state in self.states.values()),
            ignored=tuple(dict.fromkeys(text for state in known.values() for text in state.ignored)),
            left_nothing=tuple(subject for subject, state in known.items() if not state.has_content),
        )


def _damage(shot: Shot, sent: Sent | None) -> FlippedBytes | None:
    """Return what a flip does to the bytes of a message; None for a number in binary form."""
    field = None if sent is None else next((field for field in sent.fields if field.name == shot.field), None)
    if sent is None or field is None or field.is_number or field.at + shot.bit // 8 >= len(sent.data):
        return None
    return damage_in(sent.data, field.at + shot.bit // 8, shot.bit % 8)


def _words(run: _Run) -> str:
    return "it hangs" if run.hung or run.failure is None else run.failure.what
