"""Read source code and failures from pytest's items and reports."""

from __future__ import annotations

import inspect
import linecache
import os
import re
import textwrap
import tokenize
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec
import pytest

from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.journal.records import PytestResult, SourceExcerpt
from straybit.journal.storms import StormRecord
from straybit.quoting import gate
from straybit.quoting.excerpts import remove_colours, whole_words
from straybit.report.console.failure import describe_finding, explain_error
from straybit.report.ids import explain_ids
from straybit.report.storm.summary import without_printed_test
from straybit_faults.flip import FlipIdError

MAX_SOURCE_LINES = 14
MAX_SENTENCE_LENGTH = 400
MAX_MESSAGE_LENGTH = 2_000
MAX_TRACEBACK_LENGTH = 8_000


def export(record: msgspec.Struct) -> dict[str, Any]:
    """Return a record as built-in types, which xdist can send to its controller."""
    # Mask here: the controller does not know the secrets that this worker has seen.
    return dict(msgspec.to_builtins(gate.mask_data(record)))


def source_of(item: pytest.Item) -> SourceExcerpt | None:
    """Return the beginning of a test's function, if it has one."""
    function = getattr(item, "function", None)
    code = function and getattr(inspect.unwrap(function), "__code__", None)
    if code is None:
        return None
    first = code.co_firstlineno
    return _read_excerpt(item, code.co_filename, first, range(first, first + MAX_SOURCE_LINES))


def describe_failure(
    item: pytest.Item,
    call: pytest.CallInfo[None],
    report: pytest.TestReport,
    *,
    storms: Sequence[StormRecord] = (),
) -> PytestResult:
    """Return why and where a phase of a test failed. Its `storms` keep their printed tests."""
    excinfo = call.excinfo
    if excinfo is None:
        return PytestResult(status=report.outcome, message=message_of(report))
    if isinstance(excinfo.value, TrialFailed | InvalidTrial | FlipIdError | pytest.fail.Exception):
        error = excinfo.value
        text = error.explanation if isinstance(error, InvalidTrial) else str(error)
        lines = without_printed_test(text, storms).split("\n")
        own_lines = [line for line in lines if not line.startswith(("flip: ", "replay: "))]
        message = _clean("\n".join(explain_ids(own_lines)))[:MAX_MESSAGE_LENGTH]
        traceback = ""
    else:
        message = message_of(report)
        traceback = _clean(report.longreprtext)[-MAX_TRACEBACK_LENGTH:]
    source = _failing_source(item, excinfo)
    finding = describe_finding(excinfo.value) if isinstance(excinfo.value, TrialFailed) else None
    return PytestResult(
        status=report.outcome, message=message, traceback=traceback, source=source, finding=finding
    )


def sentence_of(call: pytest.CallInfo[None], failure: PytestResult) -> str:
    """Return the line with which the terminal begins a failure, with secrets masked."""
    error = call.excinfo.value if call.excinfo else None
    is_from_trial = isinstance(error, TrialFailed | InvalidTrial)
    text = _clean(explain_error(error)) if error and is_from_trial else failure.message
    return whole_words(text.strip().partition("\n")[0], 0, MAX_SENTENCE_LENGTH)


def message_of(report: pytest.TestReport | pytest.CollectReport) -> str:
    """Return why a phase failed or was skipped, without a traceback."""
    if hasattr(report, "wasxfail"):
        text = str(report.wasxfail).removeprefix("reason: ")
    elif report.longrepr is None:
        return ""
    elif isinstance(report.longrepr, tuple | list):
        text = report.longrepr[2].removeprefix("Skipped: ")
    elif crash := getattr(report.longrepr, "reprcrash", None):
        text = crash.message
    else:
        text = _clean(report.longreprtext)
        marked_lines = re.findall(r"^E +(.*)", text, re.MULTILINE)
        if marked_lines:
            text = f"{marked_lines[-1]}\n{text}"
    return _clean(text)[:MAX_MESSAGE_LENGTH]


def _clean(text: str) -> str:
    """Mask secrets, which has to happen before a text is shortened, and remove colours."""
    return gate.quote_lines(remove_colours(text).expandtabs())


def _failing_source(
    item: pytest.Item, excinfo: pytest.ExceptionInfo[BaseException]
) -> SourceExcerpt | None:
    """Return the code up to the last line that ran in the test's file or in a conftest.py."""
    for entry in reversed(excinfo.traceback):
        path = Path(entry.path)
        if path == item.path or path.name == "conftest.py":
            line = entry.lineno + 1
            first = entry.frame.code.firstlineno + 1
            return _read_excerpt(item, str(path), line, range(first, line + 1))
    return None


def _read_excerpt(item: pytest.Item, path: str, line: int, wanted: range) -> SourceExcerpt:
    """Return the last of the `wanted` lines, of which the first begins a function."""
    lines = linecache.getlines(path)[wanted.start - 1 :]
    with suppress(SyntaxError, tokenize.TokenError):  # the file may have changed since
        lines = inspect.getblock(lines)
    code = _clean(textwrap.dedent("".join(lines[: len(wanted)]))).splitlines()
    skipped = max(0, len(code) - MAX_SOURCE_LINES)
    return SourceExcerpt(
        path=os.path.relpath(path, item.config.invocation_params.dir),
        line=line,
        first_line=wanted.start + skipped,
        code=tuple(code[skipped:]),
    )
