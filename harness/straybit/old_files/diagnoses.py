"""The causes in the histories of versions up to 0.10, which were only sentences."""

from __future__ import annotations

from typing import Any

import msgspec

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Remedy

_MEMBERS = msgspec.json.Decoder(dict[str, msgspec.Raw])
_PERIODS = msgspec.json.Decoder(list[dict[str, Any]])


class _Diagnosis(msgspec.Struct):
    cause: str
    remedy: str
    services: tuple[str, ...] = ()
    has_left_data: bool = False


def upgrade_diagnoses(line: bytes) -> bytes:
    """Return the line with today's causes in its faults. Raises msgspec.DecodeError."""
    members: dict[str, Any] = _MEMBERS.decode(line)
    for name in members.keys() & {"faults", "side_faults"}:
        members[name] = list(map(_with_causes, _PERIODS.decode(members[name])))
    return msgspec.json.encode(members)


def _with_causes(period: dict[str, Any]) -> dict[str, Any]:
    causes = {key: _as_cause(period[key]) for key in ("diagnosis", "obstacle") if period.get(key)}
    return period | causes


def _as_cause(stored: object) -> Cause:
    diagnosis = msgspec.convert(stored, _Diagnosis)
    return Cause(
        kind=CauseKind.DATA_LEFT_BEHIND if diagnosis.has_left_data else CauseKind.UNRECORDED,
        services=diagnosis.services,
        subject=diagnosis.cause,  # nothing else tells it from another one
        evidence=diagnosis.cause,
        remedy=Remedy(diagnosis.remedy),
    )
