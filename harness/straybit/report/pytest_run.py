"""pytest's output about trials: short failure messages, and a report for CI to upload."""

from __future__ import annotations

import re
import shutil
import sys
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec
import pytest

from straybit.journal import records
from straybit.journal.file import JOURNAL, Journal
from straybit.outcome import Outcome
from straybit.quoting import gate
from straybit.report import facts
from straybit.report.write import write_reports

OWN_DEFENCES = "its own defences"
"""How a report describes the defences of a user's system."""
LOGS = "logs"
MAX_LOG_BYTES = 256 * 1024
"""Number of bytes to keep from the end of each service's log."""
MAX_NAME_LENGTH = 150
"""Maximum length of the name of a test's folder of logs; most file systems allow 255 bytes."""
MAX_FRAMES = 4
"""Number of lines of the user's own code that a failure shows."""


class ReportedTest(msgspec.Struct, frozen=True, kw_only=True):
    """The results of one test that used a cluster.

    xdist's workers send it to the controller as built-in types.
    `about` has the members of `RunStarted` that describe the cluster.
    `failure` is empty if the test passed. `unproven` means that one of its trials is INVALID.
    """

    test: str
    trials: tuple[records.Trial, ...] = ()
    alarms: tuple[records.Alarm, ...] = ()
    recoveries: tuple[records.Recovery, ...] = ()
    failure: str = ""
    unproven: bool = False
    about: dict[str, Any] = {}


def summarise_test(test: str, trials: Sequence[Any], **more: Any) -> dict[str, Any]:  # noqa: ANN401 - trials, and its members
    """Return a test's report about itself as built-in types, with the trials that were judged."""
    judged = tuple(trial.record for trial in trials if trial.record is not None)
    alarms = tuple(alarm for trial in trials for alarm in trial.alarms)
    report = ReportedTest(test=test, trials=judged, alarms=alarms, **more)
    # Mask here: xdist's controller does not know the secrets that this worker has seen.
    return dict(msgspec.to_builtins(gate.mask_data(report)))


def describe_tests(summaries: Sequence[dict[str, Any]], *, verbose: bool) -> Iterator[str]:
    """Yield the name of each test that measured a recovery, and the recovery time.

    If `verbose` is true, also describe all trials and alarms.
    """
    for summary in summaries:
        test = msgspec.convert(summary, ReportedTest)
        lines: list[str] = []
        if verbose:
            for trial in test.trials:
                lines.append(_describe_trial(trial))
                if test.about.get("defended") == OWN_DEFENCES:
                    lines += _quote_detection(trial)
            lines += map(_describe_alarm, test.alarms)
        lines += map(facts.describe_recovery, test.recoveries)
        if lines:
            yield test.test
            yield from (f"  {gate.quote(line)}" for line in lines)


def _describe_trial(trial: records.Trial) -> str:
    """Return a trial's outcome, the checks that detected the fault, and the time they took."""
    if trial.outcome is not Outcome.DETECTED or trial.phases.detected_s is None:
        return f"{trial.outcome.label}: {trial.why}"
    checks = ", ".join(sorted({detection.name for detection in trial.detections}))
    luck = ", by luck," if trial.by_luck else ""
    took = facts.seconds(trial.phases.detected_s)
    budget = facts.seconds(trial.budgets["detected"])
    return f"{trial.outcome} by {checks}{luck} after {took}; the budget is {budget}"


def _quote_detection(trial: records.Trial) -> list[str]:
    """Return the first line that counted as a detection, so that users can check their pattern."""
    for detection in trial.detections:
        if detection.detail and not detection.algorithm:
            return [f"  {detection.service}: {detection.detail}"]
    return []


def _describe_alarm(alarm: records.Alarm) -> str:
    return f"{alarm.name} named {alarm.culprit} after {facts.seconds(alarm.at_s)}"


def shorten_failure(
    excinfo: pytest.ExceptionInfo[BaseException], item: pytest.Item, replay: str
) -> Any:  # noqa: ANN401 - pytest's own, private type
    """Return a short failure report: the message, the user's frames and the replay command."""
    redundant = ("replay: ", "flip: ") if replay else ("replay: ",)
    lines = gate.quote_lines(str(excinfo.value)).splitlines()
    message = [line for line in lines if not line.startswith(redundant)]
    frames = [
        frame
        for frame in excinfo.traceback.cut(path=item.path)
        if not _is_internal(Path(frame.path))
    ]
    representation = excinfo.getrepr(style="value", chain=False)
    if representation.reprcrash is not None:
        representation.reprcrash.message = message[0]
        if frames:
            representation.reprcrash.path = str(frames[-1].path)
            representation.reprcrash.lineno = frames[-1].lineno + 1
    places = [_describe_frame(frame, item) for frame in frames[-MAX_FRAMES:]]
    repeat = [f"repeat: {gate.quote(replay)}"] if replay else []
    representation.reprtraceback.reprentries[-1].lines = [*message, "", *places, *repeat]
    return representation


def _is_internal(path: Path) -> bool:
    """Return whether a file belongs to straybit, or to the plumbing of its context managers."""
    for name in ("straybit", "straybit_faults", "straybit_nodes", "contextlib"):
        file = sys.modules[name].__file__
        if not file:
            continue
        is_package = file.endswith("__init__.py")
        if path.is_relative_to(Path(file).parent if is_package else file):
            return True
    return False


def _describe_frame(frame: Any, item: pytest.Item) -> str:  # noqa: ANN401 - pytest's TracebackEntry, which has no public name
    path = Path(frame.path)
    with suppress(ValueError):
        path = path.relative_to(item.config.rootpath)
    source_lines = str(frame.statement).strip().splitlines()
    return f"{path}:{frame.lineno + 1}: {source_lines[0]}"


def keep_logs(logs: Path, folder: Path, run: str, test: str) -> None:
    """Copy the ends of a failed test's logs, and delete the logs of earlier runs.

    Raises OSError.
    """
    for old in folder.glob(f"{LOGS}/*"):
        if old.name != run:
            shutil.rmtree(old)
    place = folder / LOGS / run / _folder_name(test)
    place.mkdir(parents=True, exist_ok=True)
    for log in logs.iterdir():
        with log.open("rb") as file:
            size = log.stat().st_size
            file.seek(max(0, size - MAX_LOG_BYTES))
            data = file.read(MAX_LOG_BYTES)
        if size > MAX_LOG_BYTES:
            _cut_line, _, data = data.partition(b"\n")
        (place / log.name).write_bytes(gate.mask_bytes(data))


def _folder_name(test: str) -> str:
    """Return a unique folder name for a test.

    The name ends in a digest if the test's own name is too long or has a slash.
    """
    values = test.partition("[")[2]
    name = re.sub(r"[^\w.-]+", "-", test, flags=re.ASCII)
    if len(name) <= MAX_NAME_LENGTH and re.fullmatch(r"[\w.-]*]?", values, re.ASCII):
        return name
    return f"{name[:MAX_NAME_LENGTH]}-{zlib.crc32(test.encode()):08x}"


def write_run(folder: Path, head: records.RunStarted, summaries: Sequence[dict[str, Any]]) -> Path:
    """Replace the reports in `folder` and return the page's path. Raises OSError.

    `summaries` are results of `summarise_test`.
    """
    tests = [msgspec.convert(summary, ReportedTest) for summary in summaries]
    folder.mkdir(parents=True, exist_ok=True)
    (folder / JOURNAL).unlink(missing_ok=True)
    about = _shared_conditions([test.about for test in tests if test.about])
    with Journal(folder / JOURNAL) as journal:
        journal.write(
            msgspec.convert({**msgspec.structs.asdict(head), **about}, records.RunStarted)
        )
        for test in tests:
            for record in _records(test, about):
                journal.write(record)
        journal.write(records.RunEnded())
    write_reports(folder)
    return folder / "report.html"


def _shared_conditions(descriptions: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Return a description that is true of the clusters of all tests.

    A defence counts as on or off only if it was so in every test.
    Servers are those of the largest cluster.
    """
    if not descriptions:
        return {}
    shared = max(descriptions, key=_count_services).copy()
    backends = dict.fromkeys(about["backend"] for about in descriptions if about.get("backend"))
    if backends:
        shared["backend"] = ", ".join(backends)
    if len({about.get("defended") for about in descriptions}) > 1:
        shared["defended"] = "defences that differ between tests"
        for key in ("defences", "off"):
            shared[key] = [
                name
                for name in shared.get(key, ())
                if all(name in about.get(key, ()) for about in descriptions)
            ]
    return shared


def _count_services(about: dict[str, Any]) -> int:
    return sum(len(group) for group in about.get("services", ()))


def _title(trial: records.Trial, test: ReportedTest, shared: dict[str, Any]) -> str:
    """Return a trial's own title, and those of its conditions that not all tests share."""
    parts = [] if trial.title in {"", test.test} else [trial.title]
    for key in ("defended", "backend"):
        condition = test.about.get(key)
        if condition and condition != shared.get(key):
            parts.append(condition)
    return ", ".join(parts)


def _records(test: ReportedTest, shared: dict[str, Any]) -> Iterator[records.JournalRecord]:
    """Yield the trials of a test, then whether it passed.

    If the test passed, its outcomes are recorded as expected, even dangerous ones.
    """
    for number, trial in enumerate(test.trials, 1):
        name = test.test if len(test.trials) == 1 else f"{test.test} #{number}"
        # For an INVALID trial, the Error below gives the reason.
        if trial.outcome is not Outcome.INVALID:
            expected = trial.expected if test.failure else trial.outcome
            title = _title(trial, test, shared)
            yield msgspec.structs.replace(trial, id=name, title=title, expected=expected)
    yield from test.alarms
    yield from test.recoveries
    if test.unproven:
        yield records.Error(what=f"{test.test}: {test.failure}")
    else:
        yield records.Expectation(
            text=f"{test.test} passes", met=not test.failure, detail=test.failure
        )
