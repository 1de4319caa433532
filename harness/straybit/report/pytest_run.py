"""pytest's output about trials: short failure messages, and kept logs."""

from __future__ import annotations

import re
import shutil
import sys
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from straybit.chaos.errors import TrialFailed
from straybit.disk import replace_file
from straybit.quoting import gate
from straybit.report.console.failure import describe_finding, explain_error

LOGS = "logs"
MAX_LOG_BYTES = 256 * 1024
"""Number of bytes to keep from the end of each service's log."""
MAX_STORM_LOG_BYTES = 4 * 1024 * 1024
"""The same after a storm, where the cause may be many rounds back."""
MAX_NAME_LENGTH = 150
"""Maximum length of the name of a test's folder of logs; most file systems allow 255 bytes."""
MAX_FRAMES = 4
"""Number of lines of the user's own code that a failure shows."""

_PLUMBING = ("contextlib", "tenacity", "concurrent.futures", "_pytest", "pluggy")
_ADVISED: pytest.StashKey[dict[str, pytest.Item]] = pytest.StashKey()
_RUN_ID = re.compile("[0-9a-f]{16}")


def shorten_failure(
    excinfo: pytest.ExceptionInfo[BaseException], item: pytest.Item, replay: str
) -> Any:  # noqa: ANN401 - pytest's own, private type
    """Return a short failure report: the message, the user's frames and the replay command."""
    redundant = ("replay: ", "flip: ") if replay else ("replay: ",)
    lines = gate.quote_lines(_explain_once(excinfo.value, item)).splitlines()
    message = [line for line in lines if not line.startswith(redundant)]
    frames = [
        frame
        for frame in excinfo.traceback.cut(path=item.path)
        if frame.frame.code.fullsource is not None and not _is_internal(Path(frame.path))
    ]
    representation = excinfo.getrepr(style="value", chain=False)
    if representation.reprcrash is not None:
        # The short summary shows its first line, and --junitxml all of them.
        error = excinfo.value
        brief = describe_finding(error).brief if isinstance(error, TrialFailed) else message[:1]
        representation.reprcrash.message = gate.quote_lines("\n".join(brief))
        if frames:
            representation.reprcrash.path = str(frames[-1].path)
            representation.reprcrash.lineno = frames[-1].lineno + 1
    places = [_describe_frame(frame, item) for frame in frames[-MAX_FRAMES:]]
    repeat = [f"repeat: {gate.quote(replay)}"] if replay else []
    representation.reprtraceback.reprentries[-1].lines = [*message, "", *places, *repeat]
    return representation


def _explain_once(error: BaseException, item: pytest.Item) -> str:
    """Refer to an earlier failure that had the same advice."""
    text = explain_error(error)
    may_be_withdrawn = hasattr(item, "execution_count")  # by pytest-rerunfailures
    if not isinstance(error, TrialFailed) or not error.advice or may_be_withdrawn:
        return text
    first = item.config.stash.setdefault(_ADVISED, {}).setdefault(error.advice, item)
    if first is item:
        return text
    return text.replace(
        error.advice, f"The explanation and advice under {first.name} apply here too."
    )


def _is_internal(path: Path) -> bool:
    """Return whether a file belongs to straybit, or to the plumbing of its blocks and waits."""
    for name in ("straybit", "straybit_faults", "straybit_nodes", *_PLUMBING):
        file = getattr(sys.modules.get(name), "__file__", None)
        if not file:
            continue
        is_package = file.endswith("__init__.py")
        if path.is_relative_to(Path(file).parent if is_package else file):
            return True
    return False


def _describe_frame(frame: Any, item: pytest.Item) -> str:  # noqa: ANN401 - pytest's TracebackEntry, which has no public name
    path = Path(frame.path)
    with suppress(ValueError):
        path = path.relative_to(item.config.invocation_params.dir)
    source_lines = str(frame.statement).strip().splitlines()
    return f"{path}:{frame.lineno + 1}: {source_lines[0]}"


def read_logs(logs: Path, max_bytes: int = MAX_LOG_BYTES) -> Iterator[tuple[str, bytes]]:
    """Yield the name and the last lines of each file in a folder. Raises OSError."""
    for log in logs.iterdir():
        with log.open("rb") as file:
            file.seek(max(0, log.stat().st_size - max_bytes - 1))
            data = file.read(max_bytes + 1)
        yield log.name, _last_lines(data, max_bytes)


def format_log(lines: Iterable[tuple[float, str]], max_bytes: int) -> bytes:
    """Return the last of a container's lines, each after its time in UTC."""
    stamped = []
    for logged_at, text in lines:
        stamp = datetime.fromtimestamp(logged_at, UTC).isoformat(timespec="milliseconds")
        stamped.append(f"{stamp} {text}\n")
    return _last_lines("".join(stamped).encode(errors="replace"), max_bytes)


def _last_lines(data: bytes, max_bytes: int) -> bytes:
    if len(data) <= max_bytes:
        return data
    _cut_line, _, whole_lines = data[-max_bytes:].partition(b"\n")
    return whole_lines


def keep_logs(logs: Iterable[tuple[str, bytes]], folder: Path, run: str, test: str) -> Path | None:
    """Store a failed test's logs, and return their folder if there are any. Raises OSError."""
    place = folder / LOGS / run / _folder_name(test)
    for name, data in logs:
        place.mkdir(parents=True, exist_ok=True)
        replace_file(place / name, gate.mask_bytes(data))
    return place if place.exists() else None


def delete_old_logs(folder: Path, run: str) -> None:
    """Delete the logs that runs other than `run` have kept."""
    for old in folder.glob(f"{LOGS}/*"):
        if _RUN_ID.fullmatch(old.name) and old.name != run:
            shutil.rmtree(old, ignore_errors=True)


def _folder_name(test: str) -> str:
    """Return a unique folder name for a test.

    The name ends in a digest if the test's own name is too long or has a slash.
    """
    values = test.partition("[")[2]
    name = re.sub(r"[^\w.-]+", "-", test, flags=re.ASCII)
    if len(name) <= MAX_NAME_LENGTH and re.fullmatch(r"[\w.-]*]?", values, re.ASCII):
        return name
    return f"{name[:MAX_NAME_LENGTH]}-{zlib.crc32(test.encode()):08x}"
