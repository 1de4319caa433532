"""Real histories of each store, which `make test` judges again.

A recording is one test of a live run, in three files below `tests/stores/STORE/histories/`:

    NAME.ndjson.xz   the histories of its trials, as the report had them
    NAME.json        what else the judge needs: the test's expectations, and the software
    NAME.txt         what the run printed about it

After a change of wording, rewrite the texts without containers, and read their diff:

    .venv/bin/python -m tests.stores.recordings
"""

from __future__ import annotations

import difflib
import json
import lzma
import shlex
import shutil
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import msgspec

from straybit.chaos.history.file import HISTORIES, read_histories
from straybit.chaos.history.records import TrialHistory
from straybit.report.write import load_result

from ._recording.context import FOLDER, Context, LiveTest
from ._recording.printout import verdict_in
from ._recording.replay import replay

STORES = Path(__file__).parent
PYTEST = shlex.join(
    ["env", f"PYTHONPATH={STORES.parents[1]}", "pytest", "-p", "tests.stores._recording.plugin"]
)
"""The command to use instead of `pytest`, for a run whose report is to be recorded."""


class RecordingError(Exception):
    """A run cannot be recorded."""


@dataclass(frozen=True)
class Recording:
    """The files of one test in a folder."""

    folder: Path
    name: str

    @property
    def histories_file(self) -> Path:
        return self.folder / f"{self.name}.ndjson.xz"

    @property
    def context_file(self) -> Path:
        return self.folder / f"{self.name}.json"

    @property
    def text_file(self) -> Path:
        return self.folder / f"{self.name}.txt"

    @property
    def files(self) -> tuple[Path, ...]:
        return self.histories_file, self.context_file, self.text_file

    def read_context(self) -> Context:
        return msgspec.json.decode(self.context_file.read_bytes(), type=Context)

    def read_histories(self) -> list[TrialHistory]:
        """Read them as straybit reads a report's, so that they outlive a change of format."""
        with tempfile.TemporaryDirectory() as folder:
            plain = Path(folder) / HISTORIES
            plain.write_bytes(lzma.decompress(self.histories_file.read_bytes()))
            return list(read_histories(plain))

    def judge(self) -> str:
        """Return what a run would print today. This never reads the text file."""
        return replay(self.read_context(), self.read_histories())


def recordings_in(folder: Path) -> list[Recording]:
    """Return the recordings in a folder, without those of its subfolders."""
    names = {path.name.partition(".")[0] for path in folder.glob("*") if path.is_file()}
    return [Recording(folder, name) for name in sorted(names)]


def recordings_of(store: Path) -> list[Recording]:
    """Return all recordings in the folder of a store."""
    folders = sorted(store.glob("histories/**/"))
    return [recording for folder in folders for recording in recordings_in(folder)]


def all_recordings() -> list[Recording]:
    """Return the recordings of all stores."""
    return [recording for store in sorted(STORES.glob("*/")) for recording in recordings_of(store)]


def record(report: Path, folder: Path) -> None:
    """Replace the recordings in `folder` with one for each test of a run of `PYTEST`.

    Raises RecordingError, and changes nothing, unless each is judged exactly as the run did.
    """
    with tempfile.TemporaryDirectory() as scratch:
        drafts = [_draft(report, live, Path(scratch)) for live in _read_live_tests(report)]
        for draft in drafts:
            _require_same_verdict(draft)
        for old in recordings_in(folder):
            for path in old.files:
                path.unlink(missing_ok=True)
        folder.mkdir(parents=True, exist_ok=True)
        for path in Path(scratch).iterdir():
            shutil.copy(path, folder)


def _read_live_tests(report: Path) -> list[LiveTest]:
    paths = sorted((report / FOLDER).glob("*.json"))
    tests = [msgspec.json.decode(path.read_bytes(), type=LiveTest) for path in paths]
    expected = {test.id for test in load_result(report).tests}
    if missing := expected - {test.context.test for test in tests}:
        raise RecordingError(
            f"nothing was recorded of {', '.join(sorted(missing))}; "
            f"each test needs a cluster, and the run must begin with `{PYTEST}`"
        )
    if not tests:
        raise RecordingError(f"the run of {report} had no test")
    return tests


def _draft(report: Path, live: LiveTest, folder: Path) -> Recording:
    def make_relative(text: str) -> bytes:
        return text.replace(live.project, ".").encode()

    with (report / HISTORIES).open(encoding="utf-8") as file:
        lines = [line for line in file if json.loads(line)["title"] == live.context.test]
    context = msgspec.json.format(msgspec.json.encode(live.context)).decode()

    draft = Recording(folder, live.context.name)
    draft.histories_file.write_bytes(lzma.compress(make_relative("".join(lines))))
    draft.context_file.write_bytes(make_relative(f"{context}\n"))
    draft.text_file.write_bytes(make_relative(live.printout))
    return draft


def _require_same_verdict(draft: Recording) -> None:
    live = draft.text_file.read_text().splitlines()
    replayed = draft.judge().splitlines()
    if difference := "\n".join(difflib.unified_diff(live, replayed, "live", "replay", lineterm="")):
        raise RecordingError(
            f"{draft.name} is judged differently from its history. A recording cannot hold a storm, "
            f"a timed repair, or a failure inside a `with` block.\n{difference}"
        )


def rewrite_texts(recordings: Iterable[Recording]) -> None:
    """Accept today's wording. Raises RecordingError if a status or an outcome would change."""
    for recording in recordings:
        text = recording.judge()
        before, after = verdict_in(recording.text_file.read_text()), verdict_in(text)
        if before != after:
            raise RecordingError(
                f"{recording.text_file} was {' '.join(before)}, and would be {' '.join(after)}. "
                "If that is right, edit its first lines, and run this again."
            )
        recording.text_file.write_text(text)


if __name__ == "__main__":
    rewrite_texts(all_recordings())
