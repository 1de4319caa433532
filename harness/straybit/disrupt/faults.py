"""The faults of `straybit disrupt`, and the toxic that applies each of them to a call.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from straybit.capture.calls import without_optional
from straybit.capture.message_names import general_name
from straybit.capture.messages import CapturedMessage
from straybit.disrupt.steps import CallKey, OrderStep
from straybit_faults.identity import matches
from straybit_faults.operation import OperationKind
from straybit_faults.toxics.error_reply import can_reply_with_error
from straybit_faults.wire import Direction

DOWN_S = 2.0
LATE_S = 6.0
"""How late a late reply is: later than the timeout of 5 s that many clients have."""
MAX_KILL_S = 60.0
"""How long a service that is to be killed stays cut off, unless straybit ends that earlier."""


class CallFault(StrEnum):
    """What can happen to a call. Those that find the most come first."""

    REPLY_LOST = "reply lost"
    REQUEST_LOST = "request lost"
    ERROR_AFTER = "503 after"
    KILLED = "killed"
    DOWN = "down"
    REPLY_CUT = "reply cut"
    ERROR_BEFORE = "503 before"
    THROTTLED = "429 before"
    REPLY_LATE = "reply late"

    @property
    def hits_reply(self) -> bool:
        """Whether the callee has executed the request."""
        return self in (self.REPLY_LOST, self.ERROR_AFTER, self.REPLY_CUT, self.REPLY_LATE)

    @property
    def duration_s(self) -> float:
        """How long the fault lasts. A killed service is started again at once."""
        return {CallFault.DOWN: DOWN_S, CallFault.REPLY_LATE: LATE_S}.get(self, 0.0)

    @property
    def label(self) -> str:
        """The fault as reports show it."""
        if self is CallFault.DOWN:
            return f"down for {DOWN_S:g} s"
        return f"reply {LATE_S:g} s late" if self is CallFault.REPLY_LATE else self.value


@dataclass(frozen=True)
class AimedToxic:
    """A toxic of type `kind`, for one direction of a call's link."""

    kind: str
    direction: Direction
    attributes: dict[str, Any]


def faults_for(call: OrderStep, *, may_kill: bool) -> list[CallFault]:
    """Return the faults that can happen to a call."""
    possible = {CallFault.DOWN}
    if may_kill and call.is_write:
        possible.add(CallFault.KILLED)
    if call.requests:
        possible.add(CallFault.REQUEST_LOST)
    if call.replies:
        possible |= {CallFault.REPLY_LOST, CallFault.REPLY_LATE}
    if call.replies and _size_to_cut(_main(call.replies)) > 1:
        possible.add(CallFault.REPLY_CUT)
    if _can_get_error(call.requests):
        possible |= {CallFault.ERROR_BEFORE, CallFault.THROTTLED}
    if _can_get_error(call.replies) and call.is_write:
        possible.add(CallFault.ERROR_AFTER)
    return [fault for fault in CallFault if fault in possible]


def _can_get_error(messages: Sequence[CapturedMessage]) -> bool:
    return bool(messages) and can_reply_with_error(messages[0].wire, _first(messages).kind)


def steps_open_to(fault: CallFault, steps: Sequence[OrderStep]) -> list[OrderStep]:
    """Return the steps to which a fault can happen. Of equal calls, some may have no reply."""
    return [step for step in steps if fault in faults_for(step, may_kill=True)]


def receiver_of(key: CallKey) -> str:
    """Return the service that gets the work of a call."""
    return key.caller if key.is_delivery else key.callee


def toxic_for(
    fault: CallFault,
    call: OrderStep,
    run: Sequence[CapturedMessage],
    receiver_links: Sequence[str],
) -> AimedToxic:
    """Return the toxic that hits a call of `run` when the test runs again.

    `receiver_links` are all links of the call's receiver.
    """
    messages = call.replies if fault.hits_reply or not call.requests else call.requests
    is_whole_reply = messages is call.replies and fault is not CallFault.REPLY_CUT
    message = _start_of_reply(messages) if is_whole_reply else _main(messages)
    attributes: dict[str, Any]
    match fault:
        case CallFault.REPLY_LOST | CallFault.REQUEST_LOST:
            kind, attributes = "disconnect", {}
        case CallFault.REPLY_CUT:
            kind, attributes = "truncate", {"bytes": _size_to_cut(message) // 2}
        case CallFault.REPLY_LATE:
            kind, attributes = "stall", {"delay": round(LATE_S * 1000)}
        case CallFault.DOWN:
            kind, attributes = "outage", {"duration": round(DOWN_S * 1000)}
        case CallFault.KILLED:
            # A kill takes longer than most work does, so the receiver is cut off first.
            message = messages[-1]
            kind = "outage"
            attributes = {
                "duration": round(MAX_KILL_S * 1000),
                "deliver": True,
                "links": [link for link in receiver_links if link != call.key.link],
            }
        case _:
            message = _first(messages)
            kind, attributes = "error_reply", {"status": int(fault.split()[0])}
    return AimedToxic(kind, message.direction, attributes | _aim_at(message, run, call))


def _first(messages: Sequence[CapturedMessage]) -> CapturedMessage:
    """Return the first message that comes again, whether or not a statement is prepared by then."""
    return without_optional(messages)[0]


def _start_of_reply(replies: Sequence[CapturedMessage]) -> CapturedMessage:
    """Return a message before which the caller learns nothing of the result.

    If that holds for the main one, it is best, because it shows that the request was executed.
    """
    results = [reply for reply in without_optional(replies) if not reply.part.is_preamble]
    return results[0] if results and results[0].part.is_main else _first(replies)


def _main(messages: Sequence[CapturedMessage]) -> CapturedMessage:
    return next((message for message in messages if message.part.is_main), _first(messages))


def _size_to_cut(reply: CapturedMessage) -> int:
    body = reply.field("body")
    if body is None:
        return 0 if reply.protocol.http_status(reply) else len(reply.data)
    return reply.size_of(body)


def _aim_at(
    message: CapturedMessage, run: Sequence[CapturedMessage], call: OrderStep
) -> dict[str, Any]:
    aim: dict[str, Any] = {"wire": message.wire, "message": message.kind}
    pattern = "*"
    if message.identity != message.kind:
        pattern = aim["identity"] = general_name(message.identity)
    if call.min_size:
        aim["min_size"] = call.min_size
    skips_empty = call.operation.kind is OperationKind.FETCH
    if skips_empty:
        aim["skip_empty"] = True
    stream = (message.link, message.direction, message.kind)
    counted = [
        other
        for other in run
        if (other.link, other.direction, other.kind) == stream
        and len(other.data) >= call.min_size
        and not (skips_empty and other.is_empty)
        and matches(pattern, other.identity)
    ]
    aim["ordinal"] = next((n for n, other in enumerate(counted) if other is message), 0)
    return aim
