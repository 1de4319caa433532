"""What the process of a failed test knows about its causes, and about the user's containers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace as replace_members
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from straybit.causes.records import Advice, Cause, Defect
from straybit.chaos.errors import TrialFailed
from straybit.journal.records import Explanation, Finding
from straybit.journal.unsaved import UnsavedData
from straybit.report.console.failure import describe_finding
from straybit.report.suite import saving_steps
from straybit.targets.compose.system.system import ComposeSystem

POINTER = 'see "What to change" at the end of this run.'


class FixEvidence(msgspec.Struct, frozen=True, kw_only=True):
    """What straybit needs to know about a failed test to suggest a fix of the compose files.

    The test is in `path`, and ran on a copy of the `project` that `target` describes.
    Secrets in it are not masked.
    """

    path: str
    target: tuple[str, ...]
    project: str
    finding: Finding | None
    unsaved: UnsavedData


def list_causes(finding: Finding | None) -> list[Explanation]:
    """Return the diagnosed causes of a test's failure, and of each defect reported with it."""
    if finding is None:
        return []
    return [*finding.explanations, *(one for part in finding.defects for one in part.explanations)]


def export_evidence(
    item: pytest.Item, system: ComposeSystem, failure: BaseException
) -> dict[str, Any]:
    """Return the data from which a compose fix for a failed test is derived, for xdist to send.

    It is a `FixEvidence`, converted to built-in types.
    """
    original = system.require_copy("A fix").original
    files = [original.description_file.path] if original.description_file else original.files
    evidence = FixEvidence(
        path=str(item.path),
        target=tuple(str(file.absolute()) for file in files),
        project=original.project,
        finding=describe_finding(failure) if isinstance(failure, TrialFailed) else None,
        unsaved=system.backend.edits.find_unsaved(),
    )
    return dict(msgspec.to_builtins(evidence))


def hold_back_remedies(failure: BaseException) -> None:
    """Remove the suggested compose changes from a failure's message, until they have been tried.

    The message points to the summary at the end of the run instead. The instructions for saving the
    user's data before such a change are removed, too.
    """
    if isinstance(failure, TrialFailed) and failure.advice:
        failure.reword_advice(*_reword(failure.advice_parts))


def _reword(advice: Iterable[Advice | Defect]) -> Iterator[Advice | Defect]:
    for part in advice:
        if isinstance(part, Defect):
            own = (_point_to_answer(one) for one in part.advice if not _is_steps(one))
            yield replace_members(part, advice=list(own))
        elif not _is_steps(part):
            yield _point_to_answer(part)


def _is_steps(part: Advice) -> bool:
    return isinstance(part, str) and part.startswith(saving_steps.TITLE)


def _point_to_answer(part: Advice) -> Advice:
    if isinstance(part, Cause) and part.remedy and part.remedy.changes:
        return replace(part, remedy=replace(part.remedy, text=POINTER), alternatives=())
    return part
