"""The end of a pytest run with a cluster: measurements, replay commands, and the report.

`pytest_plugin` registers this module in every pytest run, so it imports as little as possible.
"""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from straybit.check.pytest.options import SEED, report_folder, setting
from straybit.pytest_plugin.reports import REPEAT, RUN_ID, SUMMARY, UNREAD


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    """Write the report of all trials, and the commands that repeat failures."""
    reports: list[pytest.TestReport] = []
    for same_status in terminalreporter.stats.values():
        reports += [report for report in same_status if hasattr(report, "when")]  # not warnings

    if unread := _count_unread(reports):
        terminalreporter.write_line(
            f"straybit: flips that were acknowledged but may not have been read: {unread}"
        )
    try:
        _write_replay_file(config, reports)
        if tests := _summaries(reports):
            _print_measurements(terminalreporter, tests)
            terminalreporter.write_line(f"straybit: report: {_write_report(config, tests)}")
    except OSError as error:
        terminalreporter.write_line(
            f"straybit: no report: {error}; choose another folder with --straybit-report"
        )


def _count_unread(reports: list[pytest.TestReport]) -> int:
    count = 0
    for report in reports:
        if report.when == "teardown":
            count += sum(name == UNREAD for name, _ in report.user_properties)
    return count


def _write_replay_file(config: pytest.Config, reports: list[pytest.TestReport]) -> None:
    commands = [getattr(report, REPEAT) for report in reports if getattr(report, REPEAT, "")]
    if commands:
        path = config.rootpath / setting(config, "replay-file")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("".join(f"{command}\n" for command in commands))


def _summaries(reports: list[pytest.TestReport]) -> list[dict[str, Any]]:
    """Return the summary of each test.

    If pytest-rerunfailures repeated a test, only the last attempt counts.
    """
    summarised = [report for report in reports if hasattr(report, SUMMARY)]
    last_attempt: Counter[str] = Counter()
    for report in summarised:
        last_attempt[report.nodeid] = max(last_attempt[report.nodeid], _attempt_of(report))
    return [
        getattr(report, SUMMARY)
        for report in summarised
        if _attempt_of(report) == last_attempt[report.nodeid]
    ]


def _attempt_of(report: pytest.TestReport) -> int:
    return getattr(report, "rerun", 0)


def _print_measurements(terminal: pytest.TerminalReporter, tests: list[dict[str, Any]]) -> None:
    """Print each recovery time beside its budget, and with `-v` the outcome of each trial."""
    from straybit.quoting.gate import quote  # noqa: PLC0415 - only for tests with a cluster
    from straybit.report.pytest_run import describe_tests  # noqa: PLC0415 - as above

    lines = list(describe_tests(tests, verbose=terminal.verbosity > 0))
    if lines:
        terminal.section("straybit")
    for line in lines:
        terminal.write_line(quote(line))


def _write_report(config: pytest.Config, tests: list[dict[str, Any]]) -> Path:
    """Write the report of a run with clusters and return the page's path. Raises OSError."""
    from straybit.journal.head import describe_run  # noqa: PLC0415 - only for tests with a cluster
    from straybit.quoting.gate import quote_command  # noqa: PLC0415 - as above
    from straybit.report.pytest_run import write_run  # noqa: PLC0415 - as above

    command = quote_command(["pytest", *map(str, config.invocation_params.args)])
    started = describe_run(
        "pytest",
        command=command,
        id=config.stash[RUN_ID],
        backend=setting(config, "backend"),
        seed=config.stash[SEED],
        target=setting(config, "target") or "reference",
        replay=command,
    )
    return write_run(report_folder(config), started, tests)
