"""Turn pytest's reports into one record for each test, and summarise the run on the terminal.

Only a run that uses straybit imports this module. With xdist, only the controller does.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec
import pytest

from straybit.apps.scan.pytest.options import OUTPUT_FOLDER, SEED, is_on, report_folder, setting
from straybit.backends.threads import DeferredSignals
from straybit.disk import DiskFull, replace_file
from straybit.journal.fixes import TriedFix
from straybit.journal.head import describe_run
from straybit.journal.records import PytestResult, RunStarted, Suite
from straybit.journal.suite import ERROR, FAILED, RERUN, SKIPPED
from straybit.pytest_plugin.commands import repeat_command
from straybit.pytest_plugin.fix.failures import EVIDENCE
from straybit.pytest_plugin.progress import PROGRESS
from straybit.pytest_plugin.reports import (
    FAILURE,
    REPEAT,
    RUN_ID,
    SENTENCE,
    SPOOL,
    SUMMARY,
    UNREAD,
    USES_STRAYBIT,
)
from straybit.pytest_plugin.suite_target import locate_target
from straybit.pytest_plugin.termination import TerminationHandler
from straybit.quoting.gate import quote_command
from straybit.report.console.answer import render_answer
from straybit.report.console.summary import RunSummary
from straybit.report.pytest_run import delete_old_logs
from straybit.report.storm.spool import StormSpool, delete_spools
from straybit.report.suite.answer import find_answer
from straybit.report.suite.items import message_of
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.writer import SuiteJournal

_Report = pytest.TestReport | pytest.CollectReport

_CRASH = "???"
"""The phase that xdist reports for a test whose worker has died."""


class SuiteRecorder:
    """Appends the result of each test of a pytest run to a journal file, and writes the report.

    `suite` has the fields of that journal's `Suite` entry. The recorder never raises OSError.
    """

    def __init__(self, session: pytest.Session, suite: Mapping[str, Any]) -> None:
        config = session.config
        self._session = session
        self._config = config
        self._pid = os.getpid()
        self._running: dict[tuple[str, object], list[_Report]] = defaultdict(list)
        """The reports of each unfinished attempt, by test and worker."""
        self._repeated: dict[str, list[_Report]] = defaultdict(list)
        """The reports of the attempts that pytest-rerunfailures will repeat, by test."""
        self._has_failure = False
        self._was_stopped = False
        self._commands: list[str] = []
        self._summary = RunSummary(config.getoption("verbose", 0))
        self._unread = 0
        self._kept_logs: list[str] = []
        self._untested: dict[str, str] = {}
        self._last_lines: list[str] = []

        delete_old_logs(report_folder(config), config.stash[RUN_ID])
        tests = msgspec.convert({**suite, "target_crc": _checksum_target(config)}, Suite)
        self._journal = SuiteJournal(_choose_folder(config), _describe_run(config), tests)
        # A check forks this process, and handles signals itself.
        self._termination = None if is_on(config, "check") else TerminationHandler(session)

    @property
    def _is_open(self) -> bool:
        return not self._last_lines and os.getpid() == self._pid

    def start_test(self, nodeid: str) -> None:
        """Write to the journal file of the pytest run that a test has started."""
        if self._is_open:
            with DeferredSignals():
                self._journal.start_test(nodeid)

    def add(self, report: _Report) -> None:
        """Take pytest's report of one phase of a test, and record the test after its last one."""
        if not self._is_open:
            return
        if sentence := getattr(report, SENTENCE, ""):
            self._config.stash[PROGRESS].report_failure(report.head_line or report.nodeid, sentence)
        key = (report.nodeid, getattr(report, "node", None))
        if report.when == "setup" and key in self._running:
            # Older versions of pytest-rerunfailures report no teardown of a failed attempt.
            self._end_attempt(self._running.pop(key))
        self._running[key].append(report)
        if report.when not in ("setup", "call"):
            with DeferredSignals():
                self._end_attempt(self._running.pop(key))

    def _end_attempt(self, reports: Sequence[_Report]) -> None:
        nodeid = reports[0].nodeid
        if all(str(report.outcome) != RERUN for report in reports):
            self._record([*self._repeated.pop(nodeid, ()), *reports], is_finished=True)
            return
        for report in reports:
            is_failed_subtest = report.failed and hasattr(report, "context")
            if not is_failed_subtest:  # pytest-rerunfailures takes those back
                self._repeated[nodeid].append(report)

    def _record(self, reports: Sequence[_Report], *, is_finished: bool) -> None:
        last = reports[-1]
        results = [result for result in map(self._result_of, reports) if result.status]
        has_failed = any(result.status in (FAILED, ERROR) for result in results)
        spool = self._spool_of(reports)
        if hasattr(last, SUMMARY):
            test = msgspec.convert(getattr(last, SUMMARY), ReportedTest)
        elif spool and (spooled := spool.read_test()):
            test = spooled
        elif earlier := [report for report in reports if hasattr(report, SUMMARY)]:
            test = msgspec.convert(getattr(earlier[-1], SUMMARY), ReportedTest)  # a rerun crashed
        elif has_failed or not is_finished:
            test = ReportedTest(test=last.nodeid, repeat=repeat_command(self._config, last.nodeid))
        else:
            test = ReportedTest(test=last.nodeid)
        status = self._journal.add_test(
            test,
            results,
            took_s=sum(map(_duration_of, reports)),
            uses_straybit=any(hasattr(report, USES_STRAYBIT) for report in reports),
            is_finished=is_finished,
            round_histories=spool.read_histories() if spool else (),
        )
        if spool:
            spool.clear()
        if test.kept_logs:
            self._kept_logs.append(test.kept_logs)
        self._untested |= test.untested

        self._has_failure |= has_failed
        self._commands += [getattr(report, REPEAT, "") for report in reports if report.failed]
        failures = [one.longreprtext for one in reports if one.failed and hasattr(one, REPEAT)]
        self._summary.add(test, status, failure="\n".join(failures))
        self._unread += sum(name == UNREAD for name, _ in getattr(last, "user_properties", ()))

    def _spool_of(self, reports: Sequence[_Report]) -> StormSpool | None:
        config = self._config
        for report in reversed(reports):
            if name := getattr(report, SPOOL, ""):
                return StormSpool(report_folder(config), run=config.stash[RUN_ID], name=name)
        return None

    def _result_of(self, report: _Report) -> PytestResult:
        status = self._status_of(report)
        when = "crash" if report.when == _CRASH else report.when
        details = getattr(report, FAILURE, None) or {"message": message_of(report)}
        return msgspec.convert({**details, "status": status, "when": when}, PytestResult)

    def _status_of(self, report: _Report) -> str:
        """Return the category, such as `failed`, in which pytest counts a report; or ""."""
        if isinstance(report, pytest.CollectReport):
            return ERROR if report.failed else report.outcome
        status = self._config.hook.pytest_report_teststatus(report=report, config=self._config)
        return status[0] if status else report.outcome

    def finish(self, *, interrupt: BaseException | None = None) -> None:
        """Write the report and the commands that repeat failures; safe to call twice."""
        if not self._is_open:
            return
        with DeferredSignals():
            for (nodeid, _), reports in self._running.items():
                self._repeated[nodeid] += reports
            for reports in self._repeated.values():
                self._record(reports, is_finished=False)
            why_stopped = self._why_stopped(interrupt)
            self._was_stopped = bool(why_stopped)
            self._write_report(why_stopped or self._forbid_untested())
            self._require_some_test()
            delete_spools(report_folder(self._config))
            try:
                self._write_replay_file()
            except OSError as error:
                self._last_lines.insert(0, f"no file of replay commands: {error}")
            _keep_out_of_git(self._config)

    def _why_stopped(self, interrupt: BaseException | None) -> str:
        """Return why a pytest run was interrupted, or failed outside its tests; or ""."""
        if self._termination is not None and self._termination.was_called:
            return "pytest was stopped by SIGTERM"
        if interrupt is not None:
            return f"pytest was interrupted ({str(interrupt) or 'Ctrl-C'})"
        code = int(self._session.exitstatus)
        if code in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
            return ""
        if code == pytest.ExitCode.TESTS_FAILED and self._has_failure:
            return ""
        return f"pytest exited with code {code} for a reason outside the tests"

    def _forbid_untested(self) -> str:
        """Under `--straybit-forbid-skip`, fail a pytest run that has left some services untested.

        Return the reason for that failure, or an empty string if there is none.
        """
        has_passed = self._session.exitstatus == pytest.ExitCode.OK
        if not (has_passed and self._untested and is_on(self._config, "forbid-skip")):
            return ""
        self._session.exitstatus = pytest.ExitCode.TESTS_FAILED
        reason = f"--straybit-forbid-skip fails it without {', '.join(self._untested)}"
        self._last_lines.append(f"this run is incomplete: {reason}")
        return reason

    def _require_some_test(self) -> None:
        """Fail a pytest run in which every test that uses straybit was skipped, and print why."""
        statuses = {test.status for test in self._journal.tests if test.uses_straybit}
        if statuses == {SKIPPED} and self._session.exitstatus == pytest.ExitCode.OK:
            self._session.exitstatus = pytest.ExitCode.TESTS_FAILED
            self._last_lines.insert(0, "no verdict: every test that uses straybit was skipped")

    def _write_report(self, why_stopped: str) -> None:
        try:
            line = f"report: {self._journal.finish(why_stopped)}"
        except DiskFull as error:
            line = f"no report: {error}"
        except OSError as error:
            line = f"no report: {error}; choose another folder with --straybit-report"
        except Exception as error:  # pytest must still print its own failures
            line = f"no report, because of a defect in straybit: {error!r}"
        self._last_lines.append(line)

    def _write_replay_file(self) -> None:
        path = self._config.rootpath / setting(self._config, "replay-file")
        if text := "".join(f"{command}\n" for command in self._commands if command):
            path.parent.mkdir(parents=True, exist_ok=True)
            replace_file(path, text.encode(errors="surrogateescape"))

    def print_summary(self, terminal: pytest.TerminalReporter) -> None:
        """Print straybit's summary at the end of a pytest run.

        Print the verdicts, try any suggested fix, and print the conclusion and the report's path.
        """
        if self._unread:
            terminal.write_line(
                f"straybit: flips that were acknowledged but may not have been read: {self._unread}"
            )
        width = self._config.get_terminal_writer().fullwidth if terminal.isatty else None
        tests = self._journal.tests
        lines = list(self._summary.render(tests, width=width, has_colours=terminal.hasmarkup))
        if lines:
            terminal.section("straybit")
        for line in lines:
            terminal.write_line(line)
        fix = self._try_fix(terminal)
        is_complete = self._config.getoption("verbose", 0) > 1
        gaps = list(self._journal.not_tested)
        answer = find_answer(self._journal.tests, gaps, fix=fix, is_complete=is_complete)
        for text, is_heading in render_answer(answer, width=width):
            terminal.write_line(text, bold=is_heading)
        if self._kept_logs:
            terminal.write_line(f"straybit: logs: {os.path.commonpath(self._kept_logs)}")
        for line in self._last_lines:
            terminal.write_line(f"straybit: {line}")

    def _try_fix(self, terminal: pytest.TerminalReporter) -> TriedFix | None:
        """Try a fix for the failed tests on a new copy, and add the result to the report.

        Do nothing if the run was stopped, or no failure calls for a change of the compose files.
        """
        if self._was_stopped or not self._config.stash[EVIDENCE]:
            return None
        from straybit.pytest_plugin.fix.proposal import Proposal  # noqa: PLC0415 - only after a failure on a copy

        proposal = Proposal(self._config, self._journal.tests)
        if not proposal.fix.changes:
            return None
        terminal.write_line("")
        terminal.write_line(
            "straybit: Trying a fix on a new copy. Ctrl-C or --straybit-no-fix skips that."
        )
        with self._config.stash[PROGRESS].showing_waits():
            fix = proposal.try_out()
        try:
            with DeferredSignals():
                self._journal.add_fix(fix)
        except OSError as error:
            self._last_lines.insert(0, f"the report lacks the fix: {error}")
        return fix

    def close(self) -> None:
        """Stop handling SIGTERM. If that signal has arrived, it ends the process now."""
        if self._termination is not None:
            self._termination.close()


def _duration_of(report: _Report) -> float:
    is_subtest = hasattr(report, "context")  # its time is part of its test's
    return 0.0 if is_subtest else getattr(report, "duration", 0.0)


def _choose_folder(config: pytest.Config) -> Path:
    """Return the folder in which straybit writes its report on a pytest run.

    `--straybit-check` writes a report of its own to the usual folder, so a subfolder is used then.
    """
    folder = report_folder(config)
    return folder / "pytest" if is_on(config, "check") else folder


def _keep_out_of_git(config: pytest.Config) -> None:
    """Make git ignore the folders `straybit-out` of a run, whose reports can quote the user's data.

    A folder with another name may also have files of the user.
    """
    for folder in (config.rootpath / OUTPUT_FOLDER, *report_folder(config).parents):
        if folder.name == OUTPUT_FOLDER:
            with suppress(OSError), (folder / ".gitignore").open("x") as file:
                file.write("*\n")


def _checksum_target(config: pytest.Config) -> int | None:
    """Return a CRC-32 of the compose files and the description of the application under test.

    Return None if pytest's settings name no such files, or if they cannot be read.
    """
    if not (name := setting(config, "target")):
        return None
    from straybit.targets.compose.description.checksum import checksum_files  # noqa: PLC0415 - only with a target

    try:
        return checksum_files(Path(locate_target(config, name)))
    except OSError:
        return None


def _describe_run(config: pytest.Config) -> RunStarted:
    arguments = [str(argument) for argument in config.invocation_params.args]
    seed = config.stash[SEED]
    chosen_seed = [f"--straybit-seed={seed}"] if setting(config, "seed") == "random" else []
    return describe_run(
        "pytest",
        command=quote_command(["pytest", *arguments]),
        id=config.stash[RUN_ID],
        backend=setting(config, "backend"),
        seed=seed,
        target=setting(config, "target") or "reference",
        replay=quote_command(["pytest", *arguments, *chosen_seed]),
    )
