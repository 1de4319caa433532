"""Check the tests of one pytest process: record those that use the network, then flip bits."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

import msgspec
import pytest

from straybit.apps.scan.driver import HANG_FACTOR
from straybit.apps.scan.gates import flip_baseline
from straybit.apps.scan.pytest.answers import Answers, without_logins
from straybit.apps.scan.pytest.network import RedirectedNetwork
from straybit.apps.scan.pytest.no_verdict import (
    NO_TIME,
    explain_forbidden,
    explain_no_tests,
    explain_only_logins,
)
from straybit.apps.scan.pytest.progress import Progress
from straybit.apps.scan.pytest.settings import CheckSettings
from straybit.apps.scan.pytest.time_budget import (
    CONFIRMING_SHARE,
    FLIPPING_SHARE,
    PER_TEST_SHARE,
    affordable,
)
from straybit.apps.scan.pytest.worker import TestRunner
from straybit.apps.scan.repeat import flips_to_repeat
from straybit.apps.scan.report.writer import CheckJournal
from straybit.apps.scan.result import MORE_TIME, CheckResult, Repetition, Skipped
from straybit.apps.scan.session import CheckSession
from straybit.apps.scan.worst_findings import confirm
from straybit.engine.experiment.runner import OutOfTimeError
from straybit.engine.state.facts import StateError
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip


class NetworkTest(NamedTuple):
    """The duration and server answers of a test that used the network in its ordinary run."""

    took_s: float
    answers: Answers


class ProcessResult(msgspec.Struct):
    """What the check found in one process.

    `trouble` is why there is no verdict.
    `idle_reason` is why there was nothing to flip. It is ignored if any process delivered a flip.
    """

    result: CheckResult | None = None
    trouble: str = ""
    idle_reason: str = ""


class SuiteCheck:
    """Repeats the `tests` of a session. `outcome` has the result, even after an error."""

    def __init__(
        self,
        settings: CheckSettings,
        network: RedirectedNetwork,
        tests: Mapping[str, NetworkTest],
        progress: Progress,
        journal: CheckJournal | None,
    ) -> None:
        self.outcome = ProcessResult()
        self._settings = settings
        self._network = network
        self._tests = tests
        self._progress = progress
        self._journal = journal
        self._deadline = time.monotonic() + settings.time_s

    def run(self, session: pytest.Session) -> None:
        """Record the tests, and flip bits in their messages."""
        self._network.forbid()
        if not self._tests:
            self.outcome.idle_reason = explain_no_tests(self._network, session)
            return
        try:
            link_names = self._network.links.names(self._settings.links)
        except ValueError as error:
            self.outcome.idle_reason = str(error)
            return
        self._check_tests(session, link_names)

    def _check_tests(self, session: pytest.Session, link_names: Collection[str]) -> None:
        flipping_tests = [test for test in _tests_with_own_link(session) if test in self._tests]
        durations = {
            name: test.took_s for name, test in self._tests.items() if name not in flipping_tests
        }
        chosen = affordable(durations, self._settings.time_s)
        runner = TestRunner(session, chosen, self._deadline)
        check = CheckSession(
            self._network.links,
            runner,
            inside=runner,
            seed=self._settings.seed,
            only=link_names,
            control=self._settings.control,
        )
        for test in flipping_tests:
            check.skipped.append(Skipped(test, "flips bits itself, with straybit_link"))
        try:
            recorded = self._record(check, runner, chosen)
            if recorded < len(durations):
                reason = f"there was no time to repeat them; {MORE_TIME}"
                check.skipped.append(Skipped(f"{len(durations) - recorded} slow tests", reason))
            self._flip(check)
        except OutOfTimeError:
            if not check.repetitions:
                self.outcome.trouble = NO_TIME
        except (ProxyError, StateError) as error:
            self.outcome.trouble = str(error)
        finally:
            self.outcome.result = self._result_of(check)
            runner.close()

    def _result_of(self, check: CheckSession) -> CheckResult:
        return msgspec.structs.replace(check.result(), options=self._settings.repeat_options)

    # -- baseline runs -----------------------------------------------------------------------------

    def _record(self, check: CheckSession, runner: TestRunner, tests: Sequence[str]) -> int:
        """Record as many tests as time allows, and return the number of tests started."""
        self._progress.announce_tests(len(tests), self._settings.time_s)
        started: list[str] = []
        check.record(self._tests_in_time(runner, tests, started))
        # Detecting logins needs several tests, but --straybit-repeat runs only one.
        if self._settings.repeat is None:
            answers = {name: test.answers for name, test in self._tests.items()}
            check.driver.recordings = without_logins(check.recordings, answers)
        self._network.seal()
        if check.recordings:
            self.outcome.idle_reason = explain_only_logins(check)
        else:
            self.outcome.idle_reason = explain_forbidden(self._network)
        return len(started)

    def _tests_in_time(
        self, runner: TestRunner, tests: Sequence[str], started: list[str]
    ) -> Iterator[str]:
        """Yield tests to record, and add them to `started`, until only the time for flips is left.

        Limit the time for each test, in case it hangs.
        The first one is exempt, because it may start servers.
        """
        time_s = self._settings.time_s
        recording_deadline = self._deadline - FLIPPING_SHARE * time_s
        with self._progress.counter("recording tests", len(tests)) as advance:
            for test in tests:
                now = time.monotonic()
                if started:
                    if now > recording_deadline:
                        break
                    limit_s = PER_TEST_SHARE * time_s + HANG_FACTOR * self._tests[test].took_s
                    runner.deadline = min(recording_deadline, now + limit_s)
                started.append(test)
                yield test
                advance()
        runner.deadline = self._deadline
        if time.monotonic() > self._deadline:
            raise OutOfTimeError

    # -- flips -------------------------------------------------------------------------------------

    def _flip(self, check: CheckSession) -> None:
        self._progress.announce_targets(check.targets())
        if self._journal is not None:
            self._journal.start_flips(self._result_of(check))
        if self._settings.repeat is None:
            self._flip_values(check)
        else:
            self._repeat_flip(check, self._settings.repeat)

    def _repeat_flip(self, check: CheckSession, flip: Flip) -> None:
        check.on_repetition = self._write_to_journal
        for planned in flips_to_repeat(flip, check.targets()):
            check.add(check.repeat(planned))
        if not check.repetitions:
            self.outcome.idle_reason = "no test sends the message that --straybit-repeat names"

    def _flip_values(self, check: CheckSession) -> None:
        began = time.monotonic()
        with self._progress.counter("flipping bits", self._settings.flips) as advance:

            def on_repetition(repetition: Repetition) -> None:
                self._write_to_journal(repetition)
                advance()

            check.on_repetition = on_repetition
            if self._settings.baseline is not None:
                flip_baseline(check, self._settings.baseline, self._time_for_flips_s())
            check.run(self._settings.flips, self._time_for_flips_s())
            took_s = time.monotonic() - began
            confirm(check)
        self._progress.say(f"{len(check.repetitions)} flips in {took_s:.1f} s")

    def _write_to_journal(self, repetition: Repetition) -> None:
        if self._journal is not None:
            self._journal.add(repetition)

    def _time_for_flips_s(self) -> float:
        """Return the remaining time, minus the reserve for confirming findings."""
        reserve_s = CONFIRMING_SHARE * self._settings.time_s
        return max(0.0, self._deadline - time.monotonic() - reserve_s)


def _tests_with_own_link(session: pytest.Session) -> Iterator[str]:
    """Yield the tests that flip bits themselves."""
    for item in session.items:
        if "straybit_link" in getattr(item, "fixturenames", ()):
            yield item.nodeid
