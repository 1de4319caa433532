"""Determine when a receiver read a message, and which messages it rejected."""

from __future__ import annotations

from collections.abc import Iterable

from straybit.backends.observers import Observation
from straybit.outcome import LUCK
from straybit.target import Notice
from straybit.targets.reference.control import Frame
from straybit_faults.receipt import Receipt

BYTE_CHECKS = LUCK | {"gossip-crc", "content-checksum"}
"""Checks that reject a message only if its bytes were changed in transit or cannot be parsed."""


def frame_read_at(receipt: Receipt, frames: Iterable[Frame]) -> float | None:
    """Return when the receiver read the gossip frame, even if it rejected it.

    `frames` are the frames that the receiver reports. Return None if none matches the receipt.
    """
    if receipt.sent is None:
        return None
    for frame in frames:
        if f"{frame.crc:08x}" == receipt.crc and frame.t >= receipt.sent:
            return frame.t
    return None


def request_read_at(receipt: Receipt, lines: Iterable[Observation]) -> float | None:
    """Return when a log first shows that the receiver had read the request.

    The evidence is either the receiver's own log entry for the request,
    or a balancer's log entry for the receiver's response.
    """
    if receipt.sent is None:
        return None
    caller, _, callee = receipt.proxy.partition(":")
    times = []
    for line in lines:
        if identity(line) != receipt.identity or line.t < receipt.sent:
            continue
        is_logged_by_callee = line.source == callee and line.kind in {"refused", "request"}
        if is_logged_by_callee or _reports_answer(line, caller, callee):
            times.append(line.t)
    return min(times, default=None)


def _reports_answer(line: Observation, balancer: str, coordinator: str) -> bool:
    """Return whether `balancer` logged in this line that `coordinator` answered a request."""
    if line.kind != "request" or line.source != balancer:
        return False
    if line.fields.get("coordinator") != coordinator:
        return False
    # A 400 without an S3 error code means that the request could not even be parsed.
    return line.fields.get("status") != 400 or bool(line.fields.get("code"))


def identity(line: Observation) -> str:
    """Return the request that a log line is about, in the form that receipts use."""
    return f"{line.fields.get('method')} {line.fields.get('target')}"


def notices_in(lines: Iterable[Observation], *, is_sure: bool = False) -> list[Notice]:
    """Return the rejections and parse errors that these log lines report."""
    notices = (notice_of(line, is_sure=is_sure) for line in lines)
    return [notice for notice in notices if notice is not None]


def notice_of(line: Observation, *, is_sure: bool = False) -> Notice | None:
    """Return the notice in a log line, or None if the line is about something else."""
    if line.kind not in {"refused", "parse-error"}:
        return None
    check = "parse" if line.kind == "parse-error" else str(line.fields["defence"])
    crc = line.fields.get("crc")
    about = str(line.fields.get("target")) if crc is None else f"crc {crc:08x}"
    return Notice(
        by=check,
        service=line.source,
        at=line.t,
        about=about,
        is_damage=check in BYTE_CHECKS,
        is_sure=is_sure,
        algorithm=algorithm_of(line),
    )


def algorithm_of(line: Observation) -> str:
    """Return the checksum algorithm that a logged rejection names, or "" if it names none."""
    if line.fields.get("defence") == "gossip-crc":
        return "crc32c"
    return str(line.fields.get("algorithm", ""))
