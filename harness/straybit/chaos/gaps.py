"""Gaps and defects, which keep a test from passing although no trial saw harm.

A *gap* is something that the test could not look at. It has no verdict then, unless the user has
accepted that gap by its name. A *defect* has shown outside the trials, and fails the test.
This module does no I/O.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from straybit.causes.records import Defect
from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.history.own_data import FileFate
from straybit.chaos.history.records import TrialHistory
from straybit.quoting.dollars import escape_dollars
from straybit.quoting.excerpts import one_line

ACCEPT_KEY = "accept_gaps"
"""The key of a description that has the names of the accepted gaps."""
ALL_DATA = "data"
PRIVATE_DISKS = "private-disks"
NO_START = "no start"
"""The kind of harm that is reported if a service cannot start with its stored data."""
MAX_DESCRIBED_GAPS = 5

_PLAIN_NAME = re.compile(r"[\w./:-]*[\w./-]")


@dataclass(frozen=True)
class Gap:
    """Something that a test could not check, such as a service or a table.

    The user can accept the gap by listing its `name` in the description. `sentence` explains it.
    """

    name: str
    sentence: str

    @classmethod
    def of_data(cls, owner: str, place: str, sentence: str) -> Gap:
        """Return a gap that says that a test could not check a folder or a table for lost data.

        Without a `place`, the gap is about all data of the store or service `owner`.
        """
        return cls(":".join(filter(None, [ALL_DATA, owner, place])), sentence)


def name_service_gap(service: str) -> str:
    """Return the entry of `accept_gaps` that lets tests pass although a service is not tested."""
    return f"service:{service}"


class DefectError(TrialFailed):
    """A test failure for defects of the system that were found outside any trial.

    The first of the `defects` is the worst.
    """

    def __init__(self, defects: Sequence[Defect]) -> None:
        worst, *others = defects
        super().__init__(worst.sentence)
        self.risks = tuple(defect.risk for defect in defects)
        self.add_advice(*worst.advice, *others)


def find_unread(history: TrialHistory) -> Iterator[Gap]:
    """Yield a gap for each part of the user's data that a trial could not check for loss.

    Yield none if the system has not recovered, or the test has left a node down,
    since that is reported separately.
    """
    if history.away or (history.probes and history.probes[-1].problems):
        return
    unlisted = {survey.name: survey.why_no_datasets for survey in history.surveys}
    for check in history.own_data:
        owner = check.owner
        for change in check.changes:
            if reason := change.why_unread:
                name = change.dataset.name
                sentence = f"straybit could not check {name} in {owner} ({reason})."
                yield Gap.of_data(owner, name, sentence)
        for harm in judge_own_data(check, history):
            if harm.is_unexplained and harm.excuse:
                place = "After the update" if check.update else f"In {owner}"
                sentence = f"{place}, {harm}, but {harm.excuse}."
                yield from (Gap(name, sentence) for name in harm.names)
                if not harm.names:
                    yield Gap.of_data(owner, harm.dataset.name, sentence)
        for folder in check.files.folders if check.files else ():
            if (reason := folder.why_unread) and folder.fate is not FileFate.REWRITTEN:
                sentence = (
                    f"{owner} has lost the content of {folder.example}, "
                    f"and straybit could not tell whether a restart needs that ({reason})."
                )
                yield Gap.of_data(owner, folder.folder, sentence)
        why_unlisted = check.files.why_unread if check.files else unlisted.get(check.store, "")
        if why_unlisted:
            sentence = f"straybit could not list the data of {owner} ({why_unlisted})."
            yield Gap.of_data(owner, "", sentence)


def require_no_gaps(gaps: Iterable[Gap], accepted: Collection[str]) -> None:
    """Raise InvalidTrial if a test has gaps that the user has not accepted.

    The message shows the line of the description that would accept them.
    """
    by_name = {gap.name: gap.sentence for gap in gaps if gap.name not in accepted}
    if not by_name:
        return
    sentences = list(dict.fromkeys(by_name.values()))
    lines = sentences[:MAX_DESCRIBED_GAPS]
    if more := len(sentences) - len(lines):
        lines.append(f"There are {more} more gaps.")
    line = format_acceptance([*accepted, *by_name])
    lines.append(f"To let tests pass without that, write `{line}` in x-straybit.")
    raise InvalidTrial(one_line(" ".join(lines)))


def format_acceptance(names: Iterable[str]) -> str:
    """Return the `accept_gaps` line of YAML that lets tests pass despite the named gaps."""
    words = [name if _PLAIN_NAME.fullmatch(name) else json.dumps(name) for name in names]
    return escape_dollars(f"{ACCEPT_KEY}: [{', '.join(words)}]")
