"""pytest's output about trials:
short failure messages, and a report of the run for CI to upload.
"""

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
from straybit.report import facts
from straybit.report.write import write_reports
from straybit_faults.text import printable

LOGS = "logs"
LOG_BYTES = 256 * 1024
"""Number of bytes to keep from the end of each service's log."""
MAX_NAME = 150
"""Maximum length of the name of a test's folder of logs; most file systems allow 255 bytes."""
FRAMES = 4
"""Number of lines of the user's own code that a failure shows."""


class ReportedTest(msgspec.Struct, frozen=True, kw_only=True):
    """What a test with a cluster reports about itself. xdist's workers send it to the controller
    as built-in types.

    `about` has the members of `RunStarted` that describe the cluster.
    `failure` is empty if the test passed. `unproven` means that one of its trials proved nothing.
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
    found = tuple(trial.record for trial in trials if trial.record is not None)
    alarms = tuple(alarm for trial in trials for alarm in trial.alarms)
    return dict(msgspec.to_builtins(ReportedTest(test=test, trials=found, alarms=alarms, **more)))


def describe_tests(summaries: Sequence[dict[str, Any]], *, verbose: bool) -> Iterator[str]:
    """Yield the name of each test that measured a recovery, and its time.

    With `verbose`, describe all trials.
    """
    for summary in summaries:
        test = msgspec.convert(summary, ReportedTest)
        lines = (
            [*map(_describe_trial, test.trials), *map(_describe_alarm, test.alarms)]
            if verbose
            else []
        )
        lines += map(facts.describe_recovery, test.recoveries)
        if lines:
            yield test.test
            yield from (f"  {printable(line)}" for line in lines)


def _describe_trial(trial: records.Trial) -> str:
    """Return a trial's outcome, and who noticed the fault how soon."""
    if trial.outcome is not Outcome.DETECTED or trial.phases.detected_s is None:
        return f"{trial.outcome}: {trial.why}"
    checks = ", ".join(sorted({detection.name for detection in trial.detections}))
    took, budget = facts.seconds(trial.phases.detected_s), facts.seconds(trial.budgets["detected"])
    return f"{trial.outcome} by {checks} after {took}; the budget is {budget}"


def _describe_alarm(alarm: records.Alarm) -> str:
    return f"{alarm.name} named {alarm.culprit} after {facts.seconds(alarm.at_s)}"


def shorten_failure(
    excinfo: pytest.ExceptionInfo[BaseException], item: pytest.Item, replay: str
) -> Any:  # noqa: ANN401 - pytest's own, private type
    """Return a short form of a trial's failure:
    what happened, the user's own lines, and the command to repeat it.
    """
    extra = ("replay: ", "flip: ") if replay else ("replay: ",)
    message = [line for line in str(excinfo.value).splitlines() if not line.startswith(extra)]
    frames = [
        frame for frame in excinfo.traceback.cut(path=item.path) if not _is_ours(Path(frame.path))
    ]
    shown = excinfo.getrepr(style="value", chain=False)
    if shown.reprcrash is not None:
        shown.reprcrash.message = message[0]
        if frames:
            shown.reprcrash.path, shown.reprcrash.lineno = (
                str(frames[-1].path),
                frames[-1].lineno + 1,
            )
    places = [_where(frame, item) for frame in frames[-FRAMES:]]
    repeat = [f"repeat: {replay}"] if replay else []
    shown.reprtraceback.reprentries[-1].lines = [*message, "", *places, *repeat]
    return shown


def _is_ours(path: Path) -> bool:
    packages = [
        sys.modules[name].__file__
        for name in ("straybit", "straybit_faults", "straybit_nodes", "contextlib")
    ]
    return any(
        path.is_relative_to(Path(file).parent if file.endswith("__init__.py") else file)
        for file in packages
        if file
    )


def _where(frame: Any, item: pytest.Item) -> str:  # noqa: ANN401 - pytest's TracebackEntry, which has no public name
    path = Path(frame.path)
    with suppress(ValueError):
        path = path.relative_to(item.config.rootpath)
    return f"{path}:{frame.lineno + 1}: {str(frame.statement).strip().splitlines()[0]}"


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
            file.seek(max(0, size - LOG_BYTES))
            data = file.read(LOG_BYTES)
        (place / log.name).write_bytes(data if size <= LOG_BYTES else data.partition(b"\n")[2])


def _folder_name(test: str) -> str:
    """Return a name that no other test has.

    It ends in a digest if the test's own name is too long or has a slash.
    """
    values = test.partition("[")[2]
    name = re.sub(r"[^\w.-]+", "-", test, flags=re.ASCII)
    if len(name) <= MAX_NAME and re.fullmatch(r"[\w.-]*]?", values, re.ASCII):
        return name
    return f"{name[:MAX_NAME]}-{zlib.crc32(test.encode()):08x}"


def write_run(folder: Path, head: records.RunStarted, summaries: Sequence[dict[str, Any]]) -> Path:
    """Replace the reports in `folder` and return the page's path. Raises OSError.

    `summaries` are results of `summarise_test`.
    """
    tests = [msgspec.convert(each, ReportedTest) for each in summaries]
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


def _shared_conditions(abouts: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Return a description that is true of the clusters of all tests.

    A defence counts as on or off only if it was so in every test.
    Servers are those of the largest cluster.
    """
    if not abouts:
        return {}
    shared = max(abouts, key=_count_services).copy()
    backends = dict.fromkeys(about["backend"] for about in abouts if about.get("backend"))
    if backends:
        shared["backend"] = ", ".join(backends)
    if len({about.get("defended") for about in abouts}) > 1:
        shared["defended"] = "defences that differ between tests"
        for key in ("defences", "off"):
            shared[key] = [
                name
                for name in shared.get(key, ())
                if all(name in about.get(key, ()) for about in abouts)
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

    A dangerous outcome that the test accepts is expected.
    """
    for number, trial in enumerate(test.trials, 1):
        name = test.test if len(test.trials) == 1 else f"{test.test} #{number}"
        if (
            trial.outcome is not Outcome.INVALID
        ):  # the Error below gives the reason for an INVALID trial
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
