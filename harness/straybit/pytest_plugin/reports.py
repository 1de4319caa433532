"""pytest's output for tests with a cluster:
short failures, commands to repeat them, and the run's report.

`pytest_plugin` registers this module.
Both are imported in every pytest run, so they import as little as possible.
"""

from __future__ import annotations

import ast
import shlex
from collections import Counter
from collections.abc import Generator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from straybit.check.pytest.options import SEED, report_folder, setting

if TYPE_CHECKING:
    from straybit.trial.trials import Trials

FIXTURE = "straybit_systems"
"""The fixture that all tests with a cluster use."""


@dataclass
class Played:
    """What a test with a cluster did.

    `options` repeat the test, and `replay` repeats its last trial.
    `about` has the members of a journal's `RunStarted` that describe the cluster.
    """

    options: dict[str, str]
    replay: str = ""
    trials: Trials | None = None
    folder: Path | None = None
    about: dict[str, Any] = field(default_factory=dict)
    failure: str = ""
    unproven: bool = False


PLAYED: pytest.StashKey[Played] = pytest.StashKey()
FLIPPED: pytest.StashKey[list[str]] = pytest.StashKey()
"""What a test flipped with `straybit_link`."""
SHOWN = 5
"""Number of most recent flips that a failure shows."""
RUN: pytest.StashKey[str] = pytest.StashKey()
"""The name of the run, also in xdist's workers.

It distinguishes the run's logs from those of earlier runs.
"""
UNREAD = "straybit: may not have been read"
"""Name of a test's property for each trial whose receiver acknowledged the flip
but may not have read it.
"""
UNPROVEN, REPEAT, SUMMARY = "straybit_unproven", "straybit_repeat", "straybit_summary"
"""Attributes of a test's reports:
whether a trial proved nothing, the command to repeat it, what the test did.
"""


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Fail a test that has not named the dangerous outcome of a trial by its end."""
    trials = item.stash.get(PLAYED, Played({})).trials
    try:
        result = yield
        for failure in ((trials and trials.unnamed) or {}).values():
            raise failure
        return result
    finally:
        if trials is not None:
            trials.unnamed = None  # trials in a teardown run after this check


@pytest.hookimpl(wrapper=True, tryfirst=True)  # after pytest has handled expected failures
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Report a trial that proved nothing as an error,
    and add the command to repeat it to all failures and errors.
    """
    report = yield
    if report.skipped and not hasattr(report, "wasxfail") and _must_run(item):
        _fail_skipped(report, item.name)
    if why := _why_unproven(item, call):
        report.outcome = "failed"
        report.longrepr = report.longrepr or why
        vars(report).pop("wasxfail", None)
        vars(report)[UNPROVEN] = True
    if report.failed and (flipped := item.stash.get(FLIPPED, [])):
        report.sections.append(("straybit: last flipped bits", "\n".join(flipped[-SHOWN:])))
    if FIXTURE in getattr(item, "fixturenames", ()):
        _explain(item, call, report)
    return report


def _explain(item: pytest.Item, call: pytest.CallInfo[None], report: pytest.TestReport) -> None:
    """Show the failure of a trial in a few lines,
    and add all trials of a test to its last report.
    """
    from straybit.report.pytest_run import keep_logs, shorten_failure, summarise_test  # noqa: PLC0415 - only for tests with a cluster
    from straybit.trial.errors import InvalidTrial, TrialFailed, UnknownCheckError  # noqa: PLC0415 - as above
    from straybit_faults.flip import FlipIdError  # noqa: PLC0415 - as above

    played = item.stash.get(PLAYED, Played({}))
    if report.failed:
        error = call.excinfo.value if call.excinfo is not None else None
        can_run = not isinstance(error, FlipIdError | UnknownCheckError)
        # A failed recovery is no trial, so only the whole test repeats it.
        last_trial = "" if isinstance(error, TrialFailed | InvalidTrial) else played.replay
        replay = (
            (_replay_from_error(error) or last_trial or _pytest_command(item)) if can_run else ""
        )
        vars(report)[REPEAT] = replay
        if call.excinfo is not None and isinstance(
            error, TrialFailed | InvalidTrial | FlipIdError | UnknownCheckError
        ):
            if item.config.getoption("tbstyle") == "auto" and not item.config.getoption(
                "fulltrace"
            ):
                report.longrepr = shorten_failure(call.excinfo, item, replay)
        elif replay:
            report.sections.append(("straybit: repeat it", replay))
        played.failure = str(error or report.longrepr).partition("\n")[0] or "failed"
        played.unproven = hasattr(report, UNPROVEN)
        if replay and played.folder is not None:
            with suppress(OSError):  # if the folder cannot be written, the end of the run says so
                keep_logs(
                    played.folder / "logs",
                    report_folder(item.config),
                    item.config.stash[RUN],
                    item.nodeid,
                )
    if report.when == "teardown" and played.trials is not None:
        more = {"failure": played.failure, "unproven": played.unproven, "about": played.about}
        vars(report)[SUMMARY] = summarise_test(
            item.nodeid, played.trials.made, recoveries=played.trials.recoveries, **more
        )


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """Report a module that was skipped as a whole as an error
    if one of its tests must not be skipped.
    """
    report = yield
    if report.skipped and _forbids_skips(collector.config) and _uses_straybit(collector):
        _fail_skipped(report, collector.name)
    return report


def _must_run(item: pytest.Item) -> bool:
    """Return whether this test must not be skipped:
    it uses one of straybit's fixtures, or is checked.
    """
    uses = any(name.startswith("straybit_") for name in getattr(item, "fixturenames", ()))
    return _forbids_skips(item.config) and (uses or item.config.option.straybit_check)


def _forbids_skips(config: pytest.Config) -> bool:
    return bool(config.option.straybit_forbid_skip or config.getini("straybit_forbid_skip"))


def _uses_straybit(module: pytest.Collector) -> bool:
    """Return whether the functions of a module that was not collected ask
    for one of straybit's fixtures.
    """
    if module.config.option.straybit_check:
        return True
    tree = ast.parse(Path(module.path).read_bytes())
    asked = {one.arg for one in ast.walk(tree) if isinstance(one, ast.arg)}
    return any(name == "cluster" or name.startswith("straybit_") for name in asked)


def _fail_skipped(report: pytest.TestReport | pytest.CollectReport, name: str) -> None:
    """Turn a skip into a failure that says why the test or module was skipped."""
    text = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
    report.outcome = "failed"
    report.longrepr = (
        f"--straybit-forbid-skip: {name} was skipped: {text.removeprefix('Skipped: ')}"
    )


def _why_unproven(item: pytest.Item, call: pytest.CallInfo[None]) -> str:
    """Return why a test with a cluster has no verdict; empty if it has one."""
    played = item.stash.get(PLAYED, None)
    if call.when != "call" or played is None or played.trials is None:
        return ""
    from straybit.trial.errors import InvalidTrial, TrialFailed  # noqa: PLC0415 - as above

    if call.excinfo is not None:
        return (
            str(call.excinfo.value).partition("\n")[0]
            if call.excinfo.errisinstance(InvalidTrial)
            else ""
        )
    for trial in played.trials.made:
        if trial.record is None and not trial.ended_by:
            return (
                f"a trial of {trial.flips[0]} was created but never judged: "
                "use it in a `with` statement"
            )
        if trial.ended_by and not issubclass(trial.ended_by, TrialFailed | InvalidTrial):
            what = (
                f"{trial.ended_by.__name__} ended a trial of {trial.flips[0]} before it was judged"
            )
            return f"{what}: catch the error inside the `with` block"
    return ""


def pytest_report_teststatus(report: pytest.TestReport) -> tuple[str, str, str] | None:
    """Count a test without a verdict as an error."""
    return ("error", "E", "ERROR") if report.failed and hasattr(report, UNPROVEN) else None


def _replay_from_error(error: BaseException | None) -> str:
    """Return the replay line of the trial whose expectation failed,
    which is an attribute of the exception.
    """
    lines = str(error).splitlines() if isinstance(error, AssertionError) else []
    commands = [
        line.removeprefix("replay: ") for line in lines if line.startswith("replay: straybit ")
    ]
    return str(getattr(error, "replay", "") or next(iter(commands), ""))


def _pytest_command(item: pytest.Item) -> str:
    """Return the command that repeats the test with the values that its fixtures had."""
    played = item.stash.get(PLAYED, Played({})).options
    usual = {
        name: setting(item.config, name)
        for name in ("target", "defences", "backend", "seed", "budgets")
    }
    words = usual | {"seed": str(item.config.stash[SEED])} | played
    return shlex.join(
        [
            "pytest",
            item.nodeid,
            *(f"--straybit-{name}={text}" for name, text in words.items() if text),
        ]
    )


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    """Write the report of all trials, and the commands that repeat failures;
    say how many flips may be unread.
    """
    ended = [
        report
        for found in terminalreporter.stats.values()
        for report in found
        if hasattr(report, "when")
    ]
    properties = [
        name for report in ended if report.when == "teardown" for name, _ in report.user_properties
    ]
    if count := properties.count(UNREAD):
        terminalreporter.write_line(
            f"straybit: flips that were acknowledged but may not have been read: {count}"
        )
    try:
        if lines := [line for report in ended if (line := getattr(report, REPEAT, ""))]:
            path = config.rootpath / setting(config, "replay-file")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("".join(f"{line}\n" for line in lines))
        if tests := _summaries(ended):
            _print_measurements(terminalreporter, tests)
            terminalreporter.write_line(f"straybit: report: {_write_report(config, tests)}")
    except OSError as error:
        terminalreporter.write_line(
            f"straybit: no report: {error}; choose another folder with --straybit-report"
        )


def _summaries(reports: list[pytest.TestReport]) -> list[dict[str, Any]]:
    """Return what each test did.

    Of a test that pytest-rerunfailures repeated, only the last attempt counts.
    """
    summarised = [report for report in reports if hasattr(report, SUMMARY)]
    last_attempt: Counter[str] = Counter()
    for report in summarised:
        last_attempt[report.nodeid] = max(last_attempt[report.nodeid], getattr(report, "rerun", 0))
    return [
        getattr(r, SUMMARY) for r in summarised if getattr(r, "rerun", 0) == last_attempt[r.nodeid]
    ]


def _print_measurements(terminal: pytest.TerminalReporter, tests: list[dict[str, Any]]) -> None:
    """Print each recovery time beside its budget, and with `-v` the outcome of each trial."""
    from straybit.report.pytest_run import describe_tests  # noqa: PLC0415 - nothing of ours until a fixture is used

    lines = list(describe_tests(tests, verbose=terminal.verbosity > 0))
    if lines:
        terminal.section("straybit")
    for line in lines:
        terminal.write_line(line)


def _write_report(config: pytest.Config, tests: list[dict[str, Any]]) -> Path:
    """Write the report of a run with clusters and return the page's path. Raises OSError."""
    from straybit.journal.head import describe_run  # noqa: PLC0415 - nothing of ours until a fixture is used
    from straybit.report.pytest_run import write_run  # noqa: PLC0415 - as above

    command = shlex.join(["pytest", *map(str, config.invocation_params.args)])
    head = describe_run(
        "pytest",
        command=command,
        id=config.stash[RUN],
        backend=setting(config, "backend"),
        seed=config.stash[SEED],
        target=setting(config, "target") or "reference",
        replay=command,
    )
    return write_run(report_folder(config), head, tests)
