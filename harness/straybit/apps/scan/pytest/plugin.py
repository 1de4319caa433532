"""`pytest --straybit-check`: pytest's hooks, in the order in which pytest calls them."""

from __future__ import annotations

import os
from collections.abc import Generator
from typing import Any

import msgspec
import pytest

from straybit.apps.scan.former_wires import names_former_data
from straybit.apps.scan.gates import Gates, judge_gates
from straybit.apps.scan.pytest.answers import answers_in
from straybit.apps.scan.pytest.clock import running_clock
from straybit.apps.scan.pytest.network import NETWORK
from straybit.apps.scan.pytest.no_verdict import explain_no_flips
from straybit.apps.scan.pytest.progress import Progress
from straybit.apps.scan.pytest.run import NetworkTest, ProcessResult, SuiteCheck
from straybit.apps.scan.pytest.settings import CheckSettings
from straybit.apps.scan.pytest.worker import FORK_SERVER
from straybit.apps.scan.report.files import write_files, write_reports
from straybit.apps.scan.report.reader import RecordedCheck
from straybit.apps.scan.report.terminal import result_lines, unread_lines
from straybit.apps.scan.report.writer import CheckJournal
from straybit.apps.scan.result import CheckResult, merge
from straybit.disk import explain_full_disk
from straybit.engine.capture.message_names import FORMERLY_UNKNOWN_WIRES
from straybit.engine.capture.proxy_links import proxy_time
from straybit.journal.head import describe_run
from straybit.quoting.gate import (
    known_secrets,
    learn_environment,
    learn_secret,
    quote,
    quote_command,
)

NO_VERDICT = 2
"""The exit code if nothing could be checked."""

_WORKER_RESULTS = "straybit_check"
"""The key under which an xdist worker passes on its results."""

_WORKER_SECRETS = "straybit_secrets"
"""The key for the secrets that a worker has seen, which the controller has to mask."""

_RESULTS_DECODER = msgspec.msgpack.Decoder(list[ProcessResult])


class CheckPlugin:
    """Finds out which tests use the network, then repeats them with flipped bits.

    Under xdist each worker checks the tests that it ran, and the controller adds up the results.
    Raises ValueError if an option is invalid.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._settings = CheckSettings(config)
        self._network = config.stash.get(NETWORK, None)
        is_former = names_former_data(self._settings.repeat, self._settings.baseline)
        if is_former and self._network is not None:
            self._network.links.read_as_unknown(FORMERLY_UNKNOWN_WIRES)
        self._is_worker = hasattr(config, "workerinput")
        command = quote_command(["pytest", *map(str, config.invocation_params.args)])
        self._started = describe_run(
            "check", command=command, id="", backend="", seed=self._settings.seed, target="pytest"
        )
        self._network_tests: dict[str, NetworkTest] = {}
        self._outcomes: list[ProcessResult] = []
        self._journal: CheckJournal | None = None
        self._is_interrupted = False
        self._recorded: RecordedCheck | None = None
        self._write_error = ""

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        """Find out whether the test function sends anything."""
        assert self._network is not None
        began = proxy_time()
        hook_result = yield
        took_s = proxy_time() - began
        capture = self._network.links.exchange(began)
        if capture.messages:
            learn_environment(os.environ.items())  # fixtures may have set credentials
            self._network_tests[item.nodeid] = NetworkTest(took_s, answers_in(capture))
        return hook_result

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        """Run all tests as usual, then repeat those that use the network."""
        hook_result = yield
        if self._network is None:
            return hook_result  # xdist's controller
        try:
            self._check(session)
        except OSError as error:
            if not (trouble := explain_full_disk(error)):
                raise
            self._outcomes.append(ProcessResult(trouble=trouble))
        return hook_result

    def pytest_keyboard_interrupt(self) -> None:
        """Record that the check is not complete."""
        self._is_interrupted = True

    def pytest_internalerror(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        """Record the error that aborted the check."""
        self._outcomes.append(ProcessResult(trouble=f"internal error: {excinfo.exconly()}"))

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:  # noqa: ANN401 - xdist ships no type for it
        """Add the result of an xdist worker."""
        output = getattr(node, "workeroutput", {})
        if _WORKER_RESULTS not in output:
            return
        for secret in output[_WORKER_SECRETS]:
            learn_secret(secret)
        self._outcomes += _RESULTS_DECODER.decode(output[_WORKER_RESULTS])

    @pytest.hookimpl(tryfirst=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Judge the gates, write the files, and set the exit code."""
        if self._is_worker:
            output = self._config.workeroutput  # type: ignore[attr-defined]
            output[_WORKER_RESULTS] = msgspec.msgpack.encode(self._outcomes)
            output[_WORKER_SECRETS] = [text.encode(errors="replace") for text in known_secrets()]
            return

        results = [outcome.result for outcome in self._outcomes if outcome.result is not None]
        result = merge(results) if results else None
        try:
            gates = self._judge(result)  # this may write the first baseline
            if result is None:
                result = CheckResult(seed=self._settings.seed, targets=(), repetitions=())
            self._recorded = self._write_files(result, gates)
        except OSError as error:
            self._write_error = explain_full_disk(error) or str(error)
            gates = Gates(trouble=self._write_error)

        is_met = all(expectation.met for expectation in gates.expectations)
        if gates.trouble and session.exitstatus != pytest.ExitCode.INTERNAL_ERROR:
            session.exitstatus = NO_VERDICT
        elif not is_met and session.exitstatus == pytest.ExitCode.OK:
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the table, the worst findings and the gates, or the reason for no verdict."""
        if self._write_error:
            terminalreporter.write_line(quote(f"straybit: no verdict: {self._write_error}"))
        if self._recorded is None:
            return
        terminalreporter.section("straybit: would anyone notice a flipped bit?")
        for warning in self._settings.warnings:
            terminalreporter.write_line(f"straybit: warning: {warning}")
        for reason in self._recorded.run.reasons[:1]:
            terminalreporter.write_line(quote(f"straybit: no verdict: {reason}"))
        if self._recorded.run.trials:
            for line in result_lines(self._recorded):
                terminalreporter.write_line(line)
            terminalreporter.write_line(f"Report: {self._settings.folder / 'report.html'}")
        else:
            for line in unread_lines(self._recorded):
                terminalreporter.write_line(line)

    def pytest_unconfigure(self) -> None:
        """Stop the proxy and the fork server."""
        if self._network is not None:
            self._config.stash[FORK_SERVER].close()
            self._network.close()

    def _check(self, session: pytest.Session) -> None:
        assert self._network is not None
        if not self._is_worker:
            self._journal = CheckJournal(
                self._settings.folder, self._started, ends_tls=self._settings.ends_tls
            )
        progress = Progress(self._config)
        with running_clock():
            check = SuiteCheck(
                self._settings, self._network, self._network_tests, progress, self._journal
            )
            self._outcomes.append(check.outcome)
            check.run(session)

    def _judge(self, result: CheckResult | None) -> Gates:
        """Compare the result with the limits, or say why that is not possible."""
        for outcome in self._outcomes:
            if outcome.trouble:
                return Gates(trouble=outcome.trouble)
        if result is None or not result.has_delivered_flips:
            return Gates(trouble=self._idle_reason() or explain_no_flips(result))
        if self._is_interrupted or self._settings.repeat is not None:
            return Gates()  # limits do not apply to a partial check
        return judge_gates(
            result,
            fail_under=self._settings.fail_under,
            baseline=self._settings.baseline,
            baseline_file=self._settings.baseline_file,
        )

    def _idle_reason(self) -> str:
        """Return why there was nothing to flip. Prefer a process that had tests to repeat."""
        best_first = sorted(self._outcomes, key=lambda outcome: outcome.result is None)
        return next((outcome.idle_reason for outcome in best_first if outcome.idle_reason), "")

    def _write_files(self, result: CheckResult, gates: Gates) -> RecordedCheck:
        folder = self._settings.folder
        if self._journal is None:  # workers did the check, or pytest stopped before it
            return write_files(
                result,
                folder,
                self._started,
                gates.expectations,
                gates.trouble,
                is_interrupted=self._is_interrupted,
                ends_tls=self._settings.ends_tls,
            )
        self._journal.close(
            result, gates.expectations, gates.trouble, is_interrupted=self._is_interrupted
        )
        return write_reports(folder)
