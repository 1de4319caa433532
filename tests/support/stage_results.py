"""The last result of each stage of CI, as .ci/results.txt has it, and the stages that are due."""

from __future__ import annotations

import fcntl
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from stage_checkout import RESULTS, Revision
from stages import ROOT

TIME_FORMAT = "%Y-%m-%dT%H:%M:%SZ"
ASSUMED_S = 300
"""How long a stage is expected to take until it has passed."""

_HEADER = """\
# The last result of each stage. Only .ci/run writes this file; see CONTRIBUTING.md.
# stage                  result seconds  ended                 commit        its files
"""
_LINE = re.compile(
    r"(?P<stage>\S+) +(?P<verdict>passed|FAILED) +(?P<seconds>\d+) +"
    r"(?P<ended>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ) +"
    r"(?:uncommitted|(?P<commit>[0-9a-f]+) +(?P<files>[0-9a-f]+))"
)


@dataclass(frozen=True)
class Result:
    """`ended` is in UTC, and sorts as text. A run on uncommitted files has no `revision`."""

    stage: str
    has_passed: bool
    duration_s: int
    ended: str
    revision: Revision | None

    def has_passed_on(self, revision: Revision | None) -> bool:
        if self.revision is None or revision is None:
            return False
        return self.has_passed and self.revision.files == revision.files


def format_results(results: Iterable[Result]) -> str:
    """The columns have fixed widths, so that a new result changes only its own line."""
    lines = [_HEADER]
    for result in results:
        verdict = "passed" if result.has_passed else "FAILED"
        revision = result.revision
        tested = f"{revision.commit}  {revision.files}" if revision else "uncommitted"
        lines.append(
            f"{result.stage:<24} {verdict} {result.duration_s:>7}  {result.ended}  {tested}\n"
        )
    return "".join(lines)


def parse_results(text: str) -> dict[str, Result]:
    """Return the latest result of each stage.

    A merge keeps the lines of both branches. Of two results in the same second, a failure counts.
    A line that cannot be read is ignored, so its stage is due.
    """
    results = []
    for line in filter(None, map(_LINE.fullmatch, text.splitlines())):
        revision = Revision(line["commit"], line["files"]) if line["commit"] else None
        has_passed = line["verdict"] == "passed"
        duration_s = int(line["seconds"])
        results.append(Result(line["stage"], has_passed, duration_s, line["ended"], revision))
    results.sort(key=lambda result: (result.ended, not result.has_passed))
    return {result.stage: result for result in results}


def load_results() -> dict[str, Result]:
    try:
        return parse_results((ROOT / RESULTS).read_text())
    except FileNotFoundError:
        return {}


def record(result: Result, stages: Iterable[str]) -> None:
    """Replace the line of a stage, and drop the lines of all but these `stages`."""
    file = ROOT / RESULTS
    draft = ROOT / "build" / file.name  # git ignores that folder
    draft.parent.mkdir(exist_ok=True)
    with _locked(file.parent):
        results = load_results() | {result.stage: result}
        draft.write_text(format_results(results[name] for name in stages if name in results))
        draft.replace(file)


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Stages in the background record their results, too."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def choose_due(
    stages: Iterable[str], results: Mapping[str, Result], revision: Revision | None, budget_s: int
) -> list[str]:
    """Return the most urgent stages that together fit into the budget, in that order."""
    unproven = [
        name for name in stages if name not in results or not results[name].has_passed_on(revision)
    ]
    chosen = []
    for name in sorted(unproven, key=lambda name: _urgency(results.get(name), revision)):
        expected_s = _expected_s(results.get(name))
        if expected_s <= budget_s:
            chosen.append(name)
            budget_s -= expected_s
    return chosen


def _urgency(result: Result | None, revision: Revision | None) -> tuple[int, str]:
    """Return a key that sorts the most urgent stage first."""
    if result is None:
        return 1, ""
    if not result.has_passed:
        return 0, result.ended
    # A pass without a commit is worth replacing only by one that has a commit.
    if result.revision is None and revision is not None:
        return 2, result.ended
    return 3, result.ended


def _expected_s(result: Result | None) -> int:
    if result is None:
        return ASSUMED_S
    if result.has_passed:
        return result.duration_s
    return max(result.duration_s, ASSUMED_S)  # a failure may have ended the stage early
