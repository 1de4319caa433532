"""pytest's output about trials: short failure messages, and a report of the run for CI to upload."""

from __future__ import annotations

import re
import shutil
import sys
import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec
import pytest

from straybit.journal import records
from straybit.journal.file import JOURNAL, Journal
from straybit.outcome import Outcome
from straybit.report.write import write_reports

LOGS = "logs"
LOG_BYTES = 256 * 1024
"""Number of bytes to keep from the end of each service's log."""
MAX_NAME = 150
"""Maximum length of the name of a test's folder of logs; most file systems allow 255 bytes."""
FRAMES = 4
"""Number of lines of the user's own code that a failure shows."""


class ReportedTest(msgspec.Struct, frozen=True, kw_only=True):
    """What a test with a cluster reports about itself. xdist's workers send it to the controller as built-in types.

    `about` has the members of `RunStarted` that describe the cluster.
    `failure` is empty if the test passed. `unproven` means that one of its trials proved nothing.
    """

    test: str
    trials: tuple[records.Trial, ...] = ()
    failure: str = ""
    unproven: bool = False
    about: dict[str, Any] = {}


def summarise_test(test: str, trials: Iterable[Any], **more: Any) -> dict[str, Any]:  # noqa: ANN401 - trials, and its members
    """Return a test's report about itself as built-in types, with the trials that were judged."""
    found = tuple(trial.record for trial in trials if trial.record is not None)
    return dict(msgspec.to_builtins(ReportedTest(test=test, trials=found, **more)))


def shorten_failure(excinfo: pytest.ExceptionInfo[BaseException], item: pytest.Item, replay: str) -> Any:  # noqa: ANN401 - pytest's own, private type
    """Return a short form of a trial's failure: what happened, the user's own lines, and the command to repeat it."""
    extra = ("replay: ", "flip: ") if replay else ("replay: ",)
    message = [line for line in str(excinfo.value).splitlines() if not line.startswith(extra)]
    frames = [frame for frame in excinfo.traceback.cut(path=item.path) if not _is_ours(Path(frame.path))]
    shown = excinfo.getrepr(style="value", chain=False)
    if shown.reprcrash is not None:
        shown.reprcrash.message = message[0]
        if frames:
            shown.reprcrash.path, shown.reprcrash.lineno = str(frames[-1].path), frames[-1].lineno + 1
    places = [_where(frame, item) for frame in frames[-FRAMES:]]
    repeat = [f"repeat: {replay}"] if replay else []
    shown.reprtraceback.reprentries[-1].lines = [*message, "", *places, *repeat]
    return shown


def _is_ours(path: Path) -> bool:
    packages = [sys.modules[name].__file__ for name in ("straybit", "straybit_faults", "straybit_nodes", "contextlib")]
    return any(
        path.is_relative_to(Path(file).parent if file.endswith("__init__.py") else file) for file in packages if file
    )


def _where(frame: Any, item: pytest.Item) -> str:  # noqa: ANN401 - pytest's TracebackEntry, which has no public name
    path = Path(frame.path)
    with suppress(ValueError):
        path = path.relative_to(item.config.rootpath)
    return f"{path}:{frame.lineno + 1}: {str(frame.statement).strip().splitlines()[0]}"


def keep_logs(logs: Path, folder: Path, run: str, test: str) -> None:
    """Copy the ends of a failed test's logs, and delete the logs of earlier runs. Raises OSError."""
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
    """Return a name that no other test has. It ends in a digest if the test's own name is too long or has a slash."""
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
    about = next((test.about for test in tests if test.about), {})
    with Journal(folder / JOURNAL) as journal:
        journal.write(msgspec.convert({**msgspec.structs.asdict(head), **about}, records.RunStarted))
        for test in tests:
            for record in _records(test):
                journal.write(record)
        journal.write(records.RunEnded())
    write_reports(folder)
    return folder / "report.html"


def _records(test: ReportedTest) -> Iterator[records.JournalRecord]:
    """Yield the trials of a test, then whether it passed. A dangerous outcome that the test accepts is expected."""
    for number, trial in enumerate(test.trials, 1):
        name = test.test if len(test.trials) == 1 else f"{test.test} #{number}"
        if trial.outcome is not Outcome.INVALID:  # the Error below gives the reason for an INVALID trial
            expected = trial.expected if test.failure else trial.outcome
            title = "" if trial.title == test.test else trial.title
            yield msgspec.structs.replace(trial, id=name, title=title, expected=expected)
    if test.unproven:
        yield records.Error(what=f"{test.test}: {test.failure}")
    else:
        yield records.Expectation(text=f"{test.test} passes", met=not test.failure, detail=test.failure)
