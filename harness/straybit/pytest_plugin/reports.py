"""The failures of tests with a cluster: short explanations, and commands to repeat them.

`pytest_plugin` registers this module.
Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import ast
from collections.abc import Callable, Generator, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from straybit.apps.scan.pytest.options import is_on, report_folder
from straybit.pytest_plugin.commands import repeat_command

if TYPE_CHECKING:
    from straybit.backends.target_host import TargetHost
    from straybit.chaos.trial.trials import Trials
    from straybit.journal.attempts import AttemptSummary
    from straybit.journal.data_checks import DataCheck
    from straybit.journal.records import TimelineSpan
    from straybit.journal.service_lines import ServiceLine
    from straybit.journal.storms import StormRecord
    from straybit.pytest_plugin.storm_recorder import StormRecorder
    from straybit.report.suite.story import ReportedTest

CLUSTER_FIXTURE = "straybit_systems"
"""The fixture that all tests with a cluster use."""


@dataclass
class ClusterTest:
    """The record of what one test with a cluster did, from which its report is made.

    `options` are the pytest options that repeat the test, and `replay` is the command that repeats
    its last trial. `about` describes the cluster, with fields of `RunStarted`. `needs_pytest` means
    that `straybit replay` cannot work, since the system, its traffic or its probe comes from a
    fixture. `pace` is how many times slower than normal the cluster ran; recorded budgets include
    that factor. `earlier_attempts` says why each earlier attempt had no verdict. `status` is the
    result of the first phase (setup, call or teardown) that did not pass.
    """

    options: dict[str, str]
    replay: str = ""
    trials: Trials | None = None
    folder: Path | None = None
    about: dict[str, Any] = field(default_factory=dict)
    needs_pytest: bool = False
    has_failed: bool = False
    spans: tuple[TimelineSpan, ...] = ()
    data: tuple[DataCheck, ...] = ()
    log: tuple[ServiceLine, ...] = ()
    pace: float = 1.0
    earlier_attempts: list[str] = field(default_factory=list)
    earlier_summaries: tuple[AttemptSummary, ...] = ()
    status: str = ""
    storm_recorder: StormRecorder | None = None
    kept_logs: Path | None = None
    untested: Mapping[str, str] = field(default_factory=dict)
    find_gaps: Callable[[], Iterable[str]] = tuple
    host: TargetHost | None = None

    @property
    def storms(self) -> tuple[StormRecord, ...]:
        """The records of the storms that this pytest test has started so far."""
        return tuple(self.trials.storms) if self.trials else ()

    @property
    def needs_whole_test(self) -> bool:
        """Whether a failure can only be repeated by running its test, not by `straybit replay`.

        That command repeats only the last trial. So this is true if the test ran on the user's own
        services, and its last trial showed no harm.
        """
        from straybit.outcome import DANGEROUS  # noqa: PLC0415 - only for tests with a cluster

        if self.trials is None or self.trials.system.is_own or not self.trials.made:
            return False
        record = self.trials.made[-1].record
        return record is None or record.outcome not in DANGEROUS

    def list_bad_attempts(self) -> tuple[AttemptSummary, ...]:
        """Return summaries of a test's attempts that have failed or seen harm.

        They are kept because a later attempt may not show the same.
        """
        from straybit.report.suite.cells import summarize_attempt  # noqa: PLC0415 - as above
        from straybit.report.suite.story import ReportedTest  # noqa: PLC0415 - as above

        summary = summarize_attempt(_with_evidence(ReportedTest(test=""), self), self.status)
        if summary is None or not (summary.saw_harm or self.status == "failed"):
            return self.earlier_summaries
        return (*self.earlier_summaries, summary)


CLUSTER_TEST: pytest.StashKey[ClusterTest] = pytest.StashKey()
FLIPPED: pytest.StashKey[list[str]] = pytest.StashKey()
"""What a test flipped with `straybit_link`."""
MAX_SHOWN_FLIPS = 5
"""Number of most recent flips that a failure shows."""
RUN_ID: pytest.StashKey[str] = pytest.StashKey()
"""The name of the run, also in xdist's workers.

It distinguishes the run's logs from those of earlier runs.
"""
SPOOL_NAME: pytest.StashKey[str] = pytest.StashKey()
"""The name of a test's `StormSpool`, which is the same in all its attempts."""
UNREAD = "straybit: may not have been read"
"""A test's property for a trial whose receiver acknowledged the flip, but may not have read it."""

# Attributes that are added to pytest's reports. xdist passes them on to its controller.
UNPROVEN = "straybit_unproven"
"""A report's attribute that is set if a trial proved nothing."""
LATE_HARM = "straybit_late_harm"
"""A report's attribute that is set if the cluster broke after its last recovery."""
REPEAT = "straybit_repeat"
"""A report's attribute with the command that repeats a failure."""
SUMMARY = "straybit_summary"
"""A report's attribute with what the test did: a `ReportedTest` as built-in types."""
SPOOL = "straybit_spool"
"""A report's attribute with the name of the test's `StormSpool`."""
FAILURE = "straybit_failure"
"""A report's attribute with why and where a phase failed: members of a `PytestResult`."""
SENTENCE = "straybit_sentence"
"""A report's attribute that says in one line why a phase failed."""
USES_STRAYBIT = "straybit_used"
"""A report's attribute that is set if the test or the module uses straybit."""


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Fail a test if one of its trials saw unexpected harm, or left a gap that is not accepted."""
    trials = item.stash.get(CLUSTER_TEST, ClusterTest({})).trials
    if trials is None:
        return (yield)
    try:
        with trials.void_at_limits():
            result = yield
        trials.raise_harm()
    except BaseException as error:
        trials.late_harm.forget()  # the test may have stopped halfway through its own changes
        _reconsider(error, trials)
        raise
    else:
        trials.require_evidence()
        return result
    finally:
        trials.unnamed = None  # trials in a teardown run after this check


def _reconsider(error: BaseException, trials: Trials) -> None:
    """Reclassify a test's error as a skip or an expected failure, or else add advice to it.

    A test is skipped if it needs a blank of the description to be filled in.
    A failure is expected if the test accepts its risk. Neither hides harm.
    """
    __tracebackhide__ = True
    from straybit.chaos.errors import TrialFailed, UndescribedError  # noqa: PLC0415 - only for tests with a cluster
    from straybit.quoting import gate  # noqa: PLC0415 - as above

    if isinstance(error, UndescribedError) and not trials.unnamed:
        raise pytest.skip.Exception(str(error), _use_item_location=True)
    if not isinstance(error, TrialFailed):
        return
    failure = trials.first_unaccepted(error)
    if failure is None:
        trials.require_evidence()
        reason = next(line for line in str(error).splitlines() if line != error.outcome_line)
        pytest.xfail(f"an accepted risk: {gate.quote(reason)}")
    trials.investigate(failure)
    trials.add_advice(failure)
    if failure is not error:
        raise failure from None


@pytest.hookimpl(wrapper=True, tryfirst=True)  # after pytest has handled expected failures
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Report a trial that proved nothing as an error, and say how to repeat each failure."""
    report = yield
    if report.skipped and not hasattr(report, "wasxfail") and _must_run(item):
        _fail_skipped(report, item.name)
    if reason := _why_unproven(item, call):
        report.outcome = "failed"
        report.longrepr = report.longrepr or reason
        vars(report).pop("wasxfail", None)
        vars(report)[UNPROVEN] = True
    if report.failed and (flipped := item.stash.get(FLIPPED, [])):
        report.sections.append(
            ("straybit: last flipped bits", "\n".join(flipped[-MAX_SHOWN_FLIPS:]))
        )
    # At the end of the run, late harm is found in the teardown of whichever test came last.
    if report.failed and call.excinfo and _is_late_harm(call.excinfo.value):
        vars(report)[LATE_HARM] = True
    if report.failed and (_uses_cluster(item) or hasattr(report, LATE_HARM)):
        _explain_failure(item, call, report, item.stash.get(CLUSTER_TEST, ClusterTest({})))
    if is_reported(item):
        _attach_evidence(item, call, report)
    return report


def _is_late_harm(error: BaseException) -> bool:
    if not type(error).__module__.startswith("straybit."):
        return False
    from straybit.chaos.errors import LateHarmError  # noqa: PLC0415 - only for straybit's own errors

    return isinstance(error, LateHarmError)


def _uses_cluster(item: pytest.Item) -> bool:
    return CLUSTER_FIXTURE in getattr(item, "fixturenames", ()) or CLUSTER_TEST in item.stash


def is_reported(item: pytest.Item) -> bool:
    """Return whether a test uses straybit's fixtures, so that the run needs straybit's report.

    With `--straybit-check`, the fixture `straybit_link` does not count, since that option writes a
    report of its own.
    """
    uses_link = "straybit_link" in getattr(item, "fixturenames", ())
    return _uses_cluster(item) or (uses_link and not is_on(item.config, "check"))


def _explain_failure(
    item: pytest.Item, call: pytest.CallInfo[None], report: pytest.TestReport, test: ClusterTest
) -> None:
    """Show the failure of a trial in a few lines, say how to repeat it, and keep the logs."""
    from straybit.chaos.errors import InvalidTrial, TrialFailed, UnknownCheckError  # noqa: PLC0415 - as above
    from straybit.report.pytest_run import shorten_failure  # noqa: PLC0415 - only for tests with a cluster
    from straybit_faults.flip import FlipIdError  # noqa: PLC0415 - as above

    error = None if call.excinfo is None else call.excinfo.value
    is_wrong_usage = isinstance(error, FlipIdError | UnknownCheckError)
    is_failed_expectation = isinstance(error, TrialFailed | InvalidTrial)
    whole_test = _pytest_command(item)
    if is_wrong_usage or hasattr(report, LATE_HARM):  # that may come from an earlier test
        replay = ""
    elif test.needs_pytest or (is_failed_expectation and test.needs_whole_test):
        replay = whole_test
    elif is_failed_expectation:
        # A failed recovery is not a trial, so only the whole test repeats it.
        replay = _replay_from_error(error) or whole_test
    else:
        replay = _replay_from_error(error) or test.replay or whole_test
    vars(report)[REPEAT] = replay

    config = item.config
    if call.excinfo is not None and (is_wrong_usage or is_failed_expectation):
        if config.getoption("tbstyle") == "auto" and not config.getoption("fulltrace"):
            report.longrepr = shorten_failure(call.excinfo, item, replay)
        else:  # pytest puts an `E` before each line of the message
            report.sections += [*_missing_verdict(call.excinfo.value), *_printed_tests(test)]
    else:
        commands = replay
        if replay != whole_test:  # a trial alone lacks the test's own requests and assertions
            commands += f"\nthe whole test: {whole_test}"
        report.sections.append(("straybit: repeat it", commands))

    test.has_failed = True
    if not is_wrong_usage:
        _keep_logs(item, test)
    if test.storm_recorder is not None:
        test.storm_recorder.save()


def _missing_verdict(error: BaseException) -> list[tuple[str, str]]:
    """Return a section for pytest's report that explains why a trial has no verdict.

    pytest's tracebacks show an InvalidTrial like any other error.
    """
    from straybit.chaos.errors import InvalidTrial, TargetError  # noqa: PLC0415 - as above
    from straybit.quoting import gate  # noqa: PLC0415 - as above
    from straybit.report.console.failure import explain_error  # noqa: PLC0415 - as above

    if not isinstance(error, InvalidTrial) or isinstance(error, TargetError):
        return []
    return [("straybit", gate.quote_lines(explain_error(error)))]


def _printed_tests(test: ClusterTest) -> list[tuple[str, str]]:
    from straybit.quoting import gate  # noqa: PLC0415 - as above

    sources = [gate.quote_lines(storm.failing_test) for storm in test.storms]
    return [("straybit: a test that repeats the round", source) for source in sources if source]


def _keep_logs(item: pytest.Item, test: ClusterTest) -> None:
    from straybit.pytest_plugin.cluster_logs import ends_of_logs  # noqa: PLC0415 - as above
    from straybit.report import pytest_run  # noqa: PLC0415 - as above

    backend = test.trials.system.backend if test.trials else None
    max_bytes = pytest_run.MAX_STORM_LOG_BYTES if test.storms else pytest_run.MAX_LOG_BYTES
    logs = ends_of_logs(backend, test.folder, max_bytes=max_bytes)
    folder = report_folder(item.config)
    with suppress(OSError):  # if the folder cannot be written, the end of the run says so
        test.kept_logs = pytest_run.keep_logs(logs, folder, item.config.stash[RUN_ID], item.nodeid)


def _attach_evidence(
    item: pytest.Item, call: pytest.CallInfo[None], report: pytest.TestReport
) -> None:
    """Attach a test's trials and failure details to pytest's report of it.

    Only the process that ran the test knows them.
    """
    from straybit.report.suite import items  # noqa: PLC0415 - only for tests that use straybit

    test = item.stash.get(CLUSTER_TEST, ClusterTest({}))
    vars(report)[USES_STRAYBIT] = True
    if SPOOL_NAME in item.stash:
        vars(report)[SPOOL] = item.stash[SPOOL_NAME]
    if report.failed:
        failure = items.describe_failure(item, call, report, storms=test.storms)
        vars(report)[FAILURE] = items.export(failure)
        vars(report)[SENTENCE] = items.sentence_of(call, failure)
        is_error = report.when != "call" or hasattr(report, UNPROVEN)
        test.status = test.status or ("error" if is_error else "failed")
    if report.when == "teardown":
        vars(report)[SUMMARY] = items.export(_with_evidence(describe_item(item), test))


def describe_item(item: pytest.Item) -> ReportedTest:
    """Return the report's entry for a test, without the results of its trials and storms."""
    from straybit.report.suite import items, story  # noqa: PLC0415 - as above

    test = item.stash.get(CLUSTER_TEST, ClusterTest({}))
    return story.ReportedTest(
        test=item.nodeid,
        source=items.source_of(item),
        repeat=_pytest_command(item),
        needs_pytest=test.needs_pytest,
        about=test.about,
        pace=test.pace,
        earlier_attempts=tuple(test.earlier_attempts),
        earlier_summaries=test.earlier_summaries,
        kept_logs=str(test.kept_logs or ""),
        untested=dict(test.untested),
        not_tested=(*test.find_gaps(), *_declared(item, "straybit_not_tested")),
        not_applicable=tuple(_declared(item, "straybit_not_applicable")),
    )


def _declared(item: pytest.Item, name: str) -> list[str]:
    """Return the strings in a module-level list of a test's file, such as `straybit_not_tested`.

    `straybit init` writes such lists to say what its drafted tests leave out.
    """
    lines = getattr(getattr(item, "module", None), name, None) or []
    return list(map(str, lines if isinstance(lines, list | tuple) else [lines]))


def _with_evidence(summary: ReportedTest, test: ClusterTest) -> ReportedTest:
    from msgspec.structs import replace  # noqa: PLC0415 - as above

    from straybit.report.suite.story import list_accounts, records_of  # noqa: PLC0415 - as above

    if test.storm_recorder is None:  # it never got a cluster
        return summary
    trials = test.storm_recorder.other_trials()
    return replace(
        summary,
        trials=tuple(records_of(trials.made).values()),
        alarms=tuple(alarm for trial in trials.made for alarm in trial.alarms),
        accounts=list_accounts(trials),
        recoveries=trials.recoveries,
        histories=(*trials.histories, *test.storm_recorder.unspooled),
        spans=test.spans,
        data=test.data,
        log=test.log,
        storms=test.storms,
        unsaved=test.host.find_unsaved(has_failed=bool(test.status)) if test.host else None,
        update_notes=trials.describe_update(),
    )


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """Report a skipped test module that uses straybit as an error, if skips are forbidden."""
    report = yield
    if report.passed or not _uses_straybit(collector):
        return report
    if not is_on(collector.config, "check"):
        vars(report)[USES_STRAYBIT] = True
    if report.skipped and is_on(collector.config, "forbid-skip"):
        _fail_skipped(report, collector.name)
    return report


def _must_run(item: pytest.Item) -> bool:
    """Return whether `--straybit-forbid-skip` forbids skipping this test."""
    if not is_on(item.config, "forbid-skip"):
        return False
    fixtures = getattr(item, "fixturenames", ())
    return is_on(item.config, "check") or any(name.startswith("straybit_") for name in fixtures)


def _uses_straybit(module: pytest.Collector) -> bool:
    """Return whether a skipped test module uses straybit, judging by its source code.

    It does if a function takes one of straybit's fixtures. With `--straybit-check`, every module
    counts.
    """
    if is_on(module.config, "check"):
        return True
    try:
        source = Path(module.path).read_bytes()
    except OSError:  # a folder
        return False
    try:
        tree = ast.parse(source)
    except (SyntaxError, ValueError):
        return b"straybit" in source or b"cluster" in source
    parameters = {node.arg for node in ast.walk(tree) if isinstance(node, ast.arg)}
    return any(name == "cluster" or name.startswith("straybit_") for name in parameters)


def _fail_skipped(report: pytest.TestReport | pytest.CollectReport, name: str) -> None:
    """Turn a skip into a failure that says why the test or module was skipped."""
    text = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
    report.outcome = "failed"
    report.longrepr = (
        f"--straybit-forbid-skip: {name} was skipped: {text.removeprefix('Skipped: ')}"
    )


def _why_unproven(item: pytest.Item, call: pytest.CallInfo[None]) -> str:
    """Return why a test with a cluster has no verdict; empty if it has one."""
    test = item.stash.get(CLUSTER_TEST, None)
    if call.when != "call" or test is None or test.trials is None:
        return ""
    from straybit.chaos.errors import InvalidTrial, TrialFailed, UnknownCheckError  # noqa: PLC0415 - only for tests with a cluster
    from straybit_faults.flip import FlipIdError  # noqa: PLC0415 - as above

    if call.excinfo is not None:
        first_line = str(call.excinfo.value).partition("\n")[0]
        proves_nothing = call.excinfo.errisinstance((InvalidTrial, FlipIdError, UnknownCheckError))
        return first_line if proves_nothing else ""
    if any(storm.was_interrupted for storm in test.storms):
        return "a storm was interrupted, and the test went on"
    for trial in test.trials.made:
        if trial.record is None and not trial.ended_by:
            return (
                f"a trial of {trial.summary} was created but never judged: "
                "use it in a `with` statement"
            )
        if trial.ended_by and not issubclass(trial.ended_by, TrialFailed | InvalidTrial):
            return (
                f"{trial.ended_by.__name__} ended a trial of {trial.summary} "
                "before it was judged: catch the error inside the `with` block"
            )
    return test.trials.with_blocks.explain_unentered()


def pytest_report_teststatus(report: pytest.TestReport) -> tuple[str, str, str] | None:
    """Make pytest count a test without a verdict as an error.

    Harm that appears after a recovery counts as a failure, even in setup or teardown.
    """
    if report.failed and hasattr(report, LATE_HARM):
        return "failed", "F", "FAILED"
    return ("error", "E", "ERROR") if report.failed and hasattr(report, UNPROVEN) else None


def _replay_from_error(error: BaseException | None) -> str:
    """Return the `straybit replay` command that a failed trial has put into an exception, or ""."""
    from straybit.chaos.errors import InvalidTrial, TrialFailed  # noqa: PLC0415 - only for tests with a cluster

    if isinstance(error, TrialFailed | InvalidTrial) and error.replay:
        return error.replay
    if isinstance(error, AssertionError):
        for line in str(error).splitlines():
            if line.startswith("replay: straybit "):
                return line.removeprefix("replay: ")
    return ""


def _pytest_command(item: pytest.Item) -> str:
    """Return the pytest command that repeats a test with the same seed and other settings."""
    test = item.stash.get(CLUSTER_TEST, ClusterTest({}))
    return repeat_command(item.config, item.nodeid, path=item.path, settings=test.options)
