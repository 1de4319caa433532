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
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import KW_ONLY, dataclass
from itertools import count

import msgspec

from straybit.check.change import changed_value, flipped_bytes
from straybit.check.evidence import Located, locate, wire_evidence
from straybit.check.explain import TLS, Believer, Explanation, explain, explain_from_outside, is_unread
from straybit.check.judge import Ending, FlipEvidence, ending_of
from straybit.check.links import ProxyLinks
from straybit.check.plan import Candidate, Shot, ValueKey, draw, value_at
from straybit.check.reading import Exchange
from straybit.check.recording import Recording, record
from straybit.check.result import MORE_TIME, Repetition, Result, Skipped
from straybit.check.runner import CallTrace, Inside, OutOfTimeError, Runner, SubjectRun
from straybit.check.values import is_settled
from straybit.state.facts import StateError, StoredFacts, UsualFacts, differences, expect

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


@dataclass
class CheckSession:
    """Records subjects and repeats them with flipped bits.

    `inside` looks into the subjects' process. Without it, a value is protected if every flip was noticed.
    `only` names the links to flip on; none means all. `control` does everything except change the bit.
    `on_repetition` is called after each flip.
    """

    links: ProxyLinks
    runner: Runner
    _: KW_ONLY
    inside: Inside | None = None
    seed: int = 0
    only: Collection[str] = ()
    control: bool = False
    on_repetition: Callable[[Repetition], None] = lambda _: None

    def __post_init__(self) -> None:
        self.recordings: dict[str, Recording] = {}
        self.states: dict[str, UsualFacts | None] = {}
        self.skipped: list[Skipped] = []
        self.repetitions: list[Repetition] = []
        self.began = time.monotonic()
        self._is_clean = True
        """Whether a subject ran unharmed since the last flip."""
        self._listed: dict[str, int] = {}
        """The number of exceptions of `straybit_integrity_errors` in unharmed runs."""
        self._usual: dict[str, Collection[str]] = {}
        """All exceptions in a followed run without a flip."""
        self._explained: dict[tuple[object, ...], Explanation] = {}
        """What earlier flips in a value showed, by the way in which the test ended."""
        self._flips: dict[ValueKey, list[Repetition]] = defaultdict(list)
        self._unharmed: Sequence[Located] = ()
        """The unharmed runs of the flip that is being repeated."""

    # -- unharmed runs -------------------------------------------------------------------------------------------

    def record(self, subjects: Iterable[str]) -> None:
        """Run each subject unharmed, and skip those that do not pass every time, or in time."""
        with_state: dict[str, Sequence[SubjectRun]] = {}
        for subject in subjects:
            try:
                runs = self._run_unharmed(subject, UNHARMED_RUNS)
            except OutOfTimeError:
                self._skip(subject, f"did not end in time when it was repeated; {MORE_TIME}")
                continue
            if runs:
                checksums = {digest for run in runs for digest in run.seen.noted.made}
                self.recordings[subject] = record(subject, [(run.exchange, run.took_s) for run in runs], checksums)
                self._listed[subject] = max(run.seen.listed for run in runs)
                self.states[subject] = None
                if all(run.state is not None for run in runs[1:]):
                    with_state[subject] = runs[1:]
        for subject, compared in with_state.items():
            self._learn_state(subject, compared)

    def _learn_state(self, subject: str, runs: Sequence[SubjectRun]) -> None:
        """Compare the states of these runs with one more, from another second and after all other subjects ran.

        Otherwise a time among the data, or what another subject left there, would look like the effect of a flip.
        """
        now = time.time()
        if int(now) == int(runs[0].ended):
            time.sleep(1 - now % 1)
        if late := self._run_unharmed(subject, 1):
            self.states[subject] = expect([run.state for run in (*runs, *late)])

    def _run_unharmed(self, subject: str, times: int) -> list[SubjectRun]:
        """Return that many runs without a flip. If one does not pass, skip the subject and return none."""
        runs = []
        for _ in range(times):
            run = self._run(subject, FIRST_RUN_S)
            if run.trouble:
                self._skip(subject, f"does not pass every time: {run.trouble}")
                return []
            runs.append(run)
        return runs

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
        deadline = None if time_s is None else time.monotonic() + time_s
        limit = len(self.repetitions) + flips
        tried = {(one.shot.test, one.shot.flip) for one in self.repetitions}  # by an earlier call
        drawn = draw(self.targets(), self.seed, is_settled=lambda key: not only(key) or is_settled(self._flips[key]))
        untried = (shot for shot in drawn if (shot.test, shot.flip) not in tried)
        for shot in self._draw_controls() if self.control else untried:
            if len(self.repetitions) >= limit or (deadline is not None and time.monotonic() >= deadline):
                break
            if shot.test in self.recordings:  # it may have been dropped since
                one = self.repeat(shot)
                self.repetitions.append(one)
                self._flips[one.shot.value_key].append(one)  # it may have hit another value
                self.on_repetition(one)

    def _draw_controls(self) -> Iterator[Shot]:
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
        is_certain = True
        if not shot.control and first.evidence.delivered:
            first, is_certain = self._explain(shot, first)
        ending = ending_of(first.evidence)
        sent, usual = first.sent, self._unharmed[-1].message
        if sent is not None and usual is not None and sent.data != usual.data:  # values may have moved
            found = value_at(sent, shot.field, shot.bit)
            if found != value_at(usual, shot.field, shot.bit):
                shot = msgspec.structs.replace(shot, value=found)
        return Repetition(
            shot=shot,
            ending=ending,
            evidence=first.evidence,
            receipt=first.receipt,
            change=changed_value(sent, shot.field, shot.bit),
            differences=first.differences,
            confirmed=is_certain or ending not in FINDINGS,
        )

    def _explain(self, shot: Shot, first: SubjectRun) -> tuple[SubjectRun, bool]:
        """Add to the evidence who noticed the flip, and return whether the same flip has the same effect twice."""
        if shot.is_encrypted:  # a record without any effect was never read, such as the one that ends a connection
            is_read = first.evidence.has_effect
            return first.with_evidence(check=TLS if is_read else "", is_unread=not is_read), True
        if not first.was_watched:
            first = self._explain_from_outside(shot, first)
            ending = ending_of(first.evidence)
            return first, ending not in FINDINGS or self._happens_again(shot, ending)
        if is_unread(first, flipped_bytes(first.sent, shot.field, shot.bit)):
            return first.with_evidence(is_unread=True), True
        if not (first.evidence.has_effect or first.seen.noted.of_damage or first.seen.listed > self._listed[shot.test]):
            return first, True
        key = (shot.test, shot.value_key, first.end, bool(first.seen.noted.of_damage), first.seen.listed)
        if key not in self._explained or not (shot.value and self._explained[key].is_certain):
            self._explained[key] = explain(
                first,
                lambda believer: self._follow(shot, believer),
                listed=self._listed[shot.test],
                usual=lambda: self._usual_exceptions(shot.test),
            )
        found = self._explained[key]
        return first.with_evidence(check=found.check, raised=found.raised, is_wrong=found.is_wrong), found.is_certain

    def _explain_from_outside(self, shot: Shot, found: SubjectRun) -> SubjectRun:
        usual = self.states.get(shot.test)
        evidence = explain_from_outside(
            found.evidence,
            changed_value(found.sent, shot.field, shot.bit),
            is_impartial=self.runner.is_impartial,
            is_compared=usual is not None and usual.has_content and not usual.has_gaps,
        )
        return msgspec.structs.replace(found, evidence=evidence)

    def _happens_again(self, shot: Shot, ending: Ending) -> bool:
        if shot.test not in self.recordings:
            return False
        return ending_of(self._explain_from_outside(shot, self._observe(shot)).evidence) is ending

    def _follow(self, shot: Shot, believer: Believer) -> SubjectRun | None:
        """Repeat a flip and follow the test."""
        found = self._observe(shot, believer=believer, follows=True) if shot.test in self.recordings else None
        return found if found is not None and found.evidence.delivered and found.was_watched else None

    def _usual_exceptions(self, subject: str) -> Collection[str]:
        """Return the exceptions that a subject raises and catches without a flip."""
        if subject not in self._usual and subject in self.recordings:
            self._usual[subject] = frozenset(self._run(subject, self._limit_s(subject), follows=True).seen.raised)
        return self._usual.get(subject, ())

    def _observe(self, shot: Shot, *, believer: Believer = Believer.NOBODY, follows: bool = False) -> SubjectRun:
        """Run a subject with a flip, and without one after any effect."""
        run = self._run(shot.test, self._limit_s(shot.test), shot, believer=believer, follows=follows)
        flipped = locate(shot, run.exchange)
        wrong = differences(self.states[shot.test], run.state)
        run = run.with_evidence(wire=wire_evidence(shot, flipped, self._unharmed), state_differs=bool(wrong))
        if run.evidence.has_effect:
            self._heal(shot.test)
        self._is_clean = (run.evidence.has_effect and shot.test in self.recordings) or shot.control
        return msgspec.structs.replace(run, sent=flipped.message, differences=wrong)

    def _limit_s(self, subject: str) -> float:
        return max(HANG_S, SLOW * self.recordings[subject].took_s)

    def _heal(self, subject: str) -> None:
        """Make sure that a flip left nothing behind. Skip the subject from now on if a new process does not help."""
        if not self._find_trouble(subject):
            return
        self.runner.renew()
        # The first run in a new process fills caches, so the subject gets a second one.
        if self._find_trouble(subject) and (trouble := self._find_trouble(subject)):
            why = "no longer passes without a flip, even in a new process; a flip may have left lasting damage"
            self._skip(subject, f"{why}: {trouble}")

    def _find_trouble(self, subject: str) -> str:
        """Run a subject without a flip, and return what is wrong; an empty string if nothing is."""
        run = self._run(subject, self._limit_s(subject), watch=False)
        return run.trouble or next(iter(differences(self.states[subject], run.state)), "")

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
    ) -> SubjectRun:
        failure = self.runner.prepare(subject)
        if failure is not None:
            self.runner.finish(FINISH_S, self.links.cut)
            return SubjectRun(evidence=FlipEvidence(delivered=False, failure=failure))
        if self.inside is not None:
            damage = None if shot is None else flipped_bytes(self._unharmed[-1].message, shot.field, shot.bit)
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
        state = self._read_state(after_flip=shot is not None or not watch)
        failure = self.runner.finish(FIRST_RUN_S if shot is None else FINISH_S, self.links.cut) or failure
        seen = self.inside.seen() if self.inside is not None and watch else None
        receipt = None if shot is None else self.links.receipt()
        return SubjectRun(
            evidence=FlipEvidence(delivered=receipt is not None, hung=hung, failure=failure),
            took_s=took_s,
            ended=time.time(),
            exchange=exchange,
            state=state,
            seen=seen or CallTrace(),
            was_watched=seen is not None,
            receipt=receipt,
        )

    def _read_state(self, *, after_flip: bool) -> StoredFacts | None:
        """Read the state. If it cannot be read after a flip, that is a difference."""
        try:
            return self.runner.state()
        except StateError as error:
            if not after_flip:
                raise
            return {"state": str(error)}

    def _skip(self, subject: str, why: str) -> None:
        self.recordings.pop(subject, None)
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
            has_state=bool(known),
            ignored=tuple(dict.fromkeys(text for state in known.values() for text in state.ignored)),
            left_nothing=tuple(subject for subject, state in known.items() if not state.has_content),
        )
