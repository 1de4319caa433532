"""Decide what a flip in a file did; pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.rot import REPAIR, RotFindings
from straybit.chaos.checkers.table import describe_harm
from straybit.chaos.history.rot import ReadResult
from straybit.quoting.complaints import mentions_damage
from straybit.search.checksum_map.model import Attempt, Ending, Objection, Shot
from straybit.search.checksum_map.places import file_pattern
from straybit.targets.compose.network.node_names import container_of


def judge_rot(
    shot: Shot, findings: TrialFindings, objections: Sequence[Objection], *, is_pristine: bool
) -> Attempt:
    """Return what became of the only shot of a round."""
    (rot,) = findings.rots
    path = rot.rot.receipt.path
    attempt = Attempt(shot=shot, event=None, ending=Ending.JUDGED)
    if file_pattern(path) != shot.place.what:
        return replace(attempt, ending=Ending.MISSED, why=f"the flip hit {path} instead")
    if proof := _describe_wrong_values(rot):
        return replace(attempt, proof=proof)

    rejections = list(_rejections(rot, objections))
    needs_log = not rejections and rot.node in findings.history.missing_logs
    is_unnamed = not rejections and not needs_log
    exits = [exit for exit in findings.history.exits if exit.service == rot.node]
    if exits and is_unnamed:
        crash = f'{rot.node} exited without naming the damage: "{exits[0].words}"'
        return replace(attempt, proof=crash) if is_pristine else attempt.on_used_cluster(crash)
    # A node that has named the damage may refuse to start, or to return the data.
    harm = [*describe_harm(findings), *rot.latest.unhealthy]
    if findings.has_wrong_data or (harm and is_unnamed):
        return replace(attempt, trouble=harm[0])
    doubt = "" if exits else rot.rot.why_unchecked
    if not (rejections or rot.was_met):
        doubt = "nothing shows that the damage was read"
    if needs_log:
        doubt = f"{rot.node} has no log that could show a rejection"
    if doubt:
        return replace(attempt, ending=Ending.MISSED, why=doubt)
    return replace(attempt, rejections=rejections, is_unreadable=bool(rot.latest.problems))


def _describe_wrong_values(rot: RotFindings) -> str:
    reads = [read for probes in rot.rot.rounds for read in probes.reads_with(ReadResult.WRONG)]
    parts = list(map(str, reads[:1]))
    if rot.rot.copies:
        parts.append(f"the damage spread from {rot.node} to {', '.join(sorted(rot.rot.copies))}")
    return "; ".join(parts)


def _rejections(rot: RotFindings, objections: Sequence[Objection]) -> Iterator[Objection]:
    """Yield what names the damage. A node that starts complains about many other things."""
    receipt = rot.rot.receipt
    if rot.latest.file.is_untouched:
        return
    file_name = PurePosixPath(receipt.path).name
    for objection in objections:
        if container_of(objection.node) != rot.node or objection.at < receipt.at:
            continue
        if objection.names_check or mentions_damage(objection.text) or file_name in objection.text:
            yield objection
    if any(detection.by == REPAIR for detection in rot.detections):
        text = "a read made the node repair the file"
        yield Objection(node=rot.node, at=rot.repaired_at or receipt.at, kind=REPAIR, text=text)
