"""What receivers did with messages:
when they read them (`felt` in a receipt), and which they rejected. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable

from straybit.backends.observers import Observation
from straybit.outcome import LUCK
from straybit.target import Notice
from straybit.targets.reference.control import Frame
from straybit_faults.receipt import Receipt

BYTE_CHECKS = LUCK | {"gossip-crc", "content-checksum"}
"""Checks that reject a message only if its bytes were changed in transit or cannot be parsed."""


def felt(receipt: Receipt, frames: Iterable[Frame]) -> float | None:
    """Return when the receiver read the gossip frame, even if it rejected it.

    `frames` is its list of frames.
    """
    if receipt.sent is None:
        return None
    return next(
        (f.t for f in frames if f"{f.crc:08x}" == receipt.crc and f.t >= receipt.sent), None
    )


def request_felt(receipt: Receipt, lines: Iterable[Observation]) -> float | None:
    """Return when a log first shows that the receiver had read the request.

    Either the receiver logs the request,
    or the balancer in front of it logs that the receiver answered it.
    """
    caller, _, callee = receipt.proxy.partition(":")

    def shows(line: Observation) -> bool:
        if identity(line) != receipt.identity or receipt.sent is None or line.t < receipt.sent:
            return False
        answered = (
            line.kind == "request"
            and line.source == caller
            and line.fields.get("coordinator") == callee
        )
        answered = answered and (line.fields.get("status") != 400 or bool(line.fields.get("code")))
        return answered or (line.kind in {"refused", "request"} and line.source == callee)

    return min((line.t for line in lines if shows(line)), default=None)


def identity(line: Observation) -> str:
    """Return the request that a log line is about, in the form that receipts use."""
    return f"{line.fields.get('method')} {line.fields.get('target')}"


def notice_of(line: Observation, *, is_sure: bool = False) -> Notice | None:
    """Return the notice in a log line, or None if the line is about something else."""
    if line.kind not in {"refused", "parse-error"}:
        return None
    by = "parse" if line.kind == "parse-error" else str(line.fields["defence"])
    crc = line.fields.get("crc")
    about = str(line.fields.get("target")) if crc is None else f"crc {crc:08x}"
    return Notice(
        by=by,
        service=line.source,
        at=line.t,
        about=about,
        is_damage=by in BYTE_CHECKS,
        is_sure=is_sure,
        algorithm=algorithm_of(line),
    )


def algorithm_of(line: Observation) -> str:
    """Return the checksum that did not match, according to a log line about a rejection.

    Empty if there is none.
    """
    if line.fields.get("defence") == "gossip-crc":
        return "crc32c"
    return str(line.fields.get("algorithm", ""))
