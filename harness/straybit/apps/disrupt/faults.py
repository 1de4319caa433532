"""The faults of `straybit disrupt`, and the toxic that applies each of them to a call.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Any

from straybit.apps.disrupt.sites import CallSite
from straybit.engine.capture.calls import without_optional
from straybit.engine.capture.long_bodies import body_size
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.identity import matches
from straybit_faults.operation import OperationKind
from straybit_faults.server_errors import errors_of
from straybit_faults.toxics.error_reply import can_reply_with_error
from straybit_faults.wire import Direction

DOWN_S = 2.0
LATE_S = 6.0
"""How late a late reply is: later than the timeout of 5 s that many clients have."""
TIMEOUT_WAIT_S = 35.0
"""How long a service gets to replace its connections: enough for a usual timeout of 30 s."""
MAX_REPEATS = 16
"""More than the connections in a usual pool, which has 10, or 5 and 10 in reserve."""
MIN_UPLOAD_BYTES = 1_024
"""A shorter body fits into one packet, so it is not cut."""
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
    REQUEST_CUT = "upload cut"
    DEADLOCK = "deadlock"
    ERROR_AND_CLOSE = "error and close"
    ERROR_IN_200 = "error in 200"
    SLOW_DOWN = "slow down"
    IDLE_CLOSED = "idle closed"
    OVERTAKEN = "overtaken"
    READ_ONLY = "read-only"
    REPEATED = "repeated"
    SILENT = "silent"

    @property
    def is_in_0_4(self) -> bool:
        """Whether version 0.4 had the fault. The others are tried later."""
        return self in _FAULTS_OF_0_4

    @property
    def is_quick(self) -> bool:
        """Whether a trial needs to wait neither for the fault's end nor for a timeout."""
        return not (self.spec.duration_s or self.spec.is_on_link)

    @property
    def spec(self) -> FaultSpec:
        """Where and how the fault is applied."""
        return _SPECS[self]

    @property
    def label(self) -> str:
        """The fault as reports show it."""
        return self.spec.label or self.value


_FAULTS_OF_0_4 = (
    CallFault.REPLY_LOST,
    CallFault.REQUEST_LOST,
    CallFault.ERROR_AFTER,
    CallFault.KILLED,
    CallFault.DOWN,
    CallFault.REPLY_CUT,
    CallFault.ERROR_BEFORE,
    CallFault.THROTTLED,
    CallFault.REPLY_LATE,
)


@dataclass(frozen=True)
class FaultSpec:
    """All that is known about one fault. `_SPECS` has one for each member of `CallFault`.

    `target` returns the message of a call that the `toxic` is aimed at, or None if the fault
    cannot happen to that call. `attributes` returns those of the toxic, given that message.
    `is_executed` means that the callee gets the request.
    `status` is what the caller gets: an empty string for no reply, and None for the real one.
    For `is_on_link`, see `link_plan`. With `wait_s`, recovery may take that long, and is not slow.
    """

    toxic: str
    target: Callable[[CallSite], CapturedMessage | None]
    attributes: Callable[[CapturedMessage], dict[str, Any]] = lambda _: {}
    is_executed: bool = False
    status: str | None = ""
    duration_s: float = 0.0
    label: str = ""
    is_on_link: bool = False
    wait_s: float = 0.0


@dataclass(frozen=True)
class AimedToxic:
    """A toxic of type `kind`, for one direction of a call's link."""

    kind: str
    direction: Direction
    attributes: dict[str, Any]


def sites_open_to(fault: CallFault, sites: Sequence[CallSite]) -> list[CallSite]:
    """Return the sites at which a fault can happen. Of equal calls, some may have no reply."""
    return [site for site in sites if fault.spec.target(site) is not None]


def toxic_for(
    fault: CallFault,
    call: CallSite,
    run: Sequence[CapturedMessage],
    victim_links: Sequence[str],
) -> AimedToxic:
    """Return the toxic that hits a call of `run` when the test runs again."""
    message = fault.spec.target(call)
    assert message is not None
    attributes = fault.spec.attributes(message) | _aim_at(message, run, call)
    if fault is CallFault.KILLED:
        attributes["deliver"] = not call.kills_caller
        attributes["links"] = [link for link in victim_links if link != call.key.link]
    if fault is CallFault.REPLY_CUT and not message.is_complete and body_size(message):
        # `truncate` would have to hold back all of it.
        return AimedToxic("disconnect", message.direction, attributes | _cut_in_body(message))
    return AimedToxic(fault.spec.toxic, message.direction, attributes)


def _request(call: CallSite) -> CapturedMessage | None:
    return _main(call.requests) if call.requests else None


def _reply(call: CallSite) -> CapturedMessage | None:
    return _start_of_reply(call.replies) if call.replies else None


def _long_reply(call: CallSite) -> CapturedMessage | None:
    is_long = bool(call.replies) and _size_to_cut(_main(call.replies)) > 1
    return _main(call.replies) if is_long else None


def _end_of_work(call: CallSite) -> CapturedMessage | None:
    if call.kills_caller:
        return _request(call)
    return (call.requests or call.replies)[-1] if call.is_write else None


def _refusable(messages: Sequence[CapturedMessage]) -> CapturedMessage | None:
    if messages and can_reply_with_error(messages[0].wire, _first(messages).kind):
        return _first(messages)
    return None


def _error_before(status: int) -> FaultSpec:
    return FaultSpec(
        "error_reply",
        lambda call: _refusable(call.requests),
        lambda _: {"status": status},
        status=str(status),
    )


def _upload(call: CallSite) -> CapturedMessage | None:
    return next((one for one in call.requests if body_size(one) >= MIN_UPLOAD_BYTES), None)


def _cut_in_body(message: CapturedMessage) -> dict[str, Any]:
    body = message.field("body")
    assert body is not None
    return {"bytes": body.at + body_size(message) // 2}


def _server_error(error: str, *, status: str | None, needs_transaction: bool = False) -> FaultSpec:
    def target(call: CallSite) -> CapturedMessage | None:
        recipe = errors_of(call.messages[0].wire).get(error)
        if recipe is None or (needs_transaction and call.commit is None):
            return None
        sent = call.preparation + call.requests
        requests = (request for request in sent if request.kind in recipe.kinds)
        return next(filter(recipe.applies, requests), None)

    return FaultSpec("server_error", target, lambda _: {"error": error}, status=status)


_SPECS = {
    CallFault.REPLY_LOST: FaultSpec("disconnect", _reply, is_executed=True),
    CallFault.REQUEST_LOST: FaultSpec("disconnect", _request),
    CallFault.ERROR_AFTER: FaultSpec(
        "error_reply",
        lambda call: _refusable(call.replies) if call.is_write else None,
        lambda _: {"status": 503},
        is_executed=True,
        status="503",
    ),
    # A kill takes longer than most work does, so the victim is cut off first.
    CallFault.KILLED: FaultSpec(
        "outage",
        _end_of_work,
        lambda _: {"duration": round(MAX_KILL_S * 1000)},
        is_executed=True,
    ),
    CallFault.DOWN: FaultSpec(
        "outage",
        lambda call: _request(call) or _reply(call),
        lambda _: {"duration": round(DOWN_S * 1000)},
        duration_s=DOWN_S,
        label=f"down for {DOWN_S:g} s",
    ),
    CallFault.REPLY_CUT: FaultSpec(
        "truncate",
        _long_reply,
        lambda reply: {"bytes": _size_to_cut(reply) // 2},
        is_executed=True,
    ),
    CallFault.ERROR_BEFORE: _error_before(503),
    CallFault.THROTTLED: _error_before(429),
    CallFault.REPLY_LATE: FaultSpec(
        "stall",
        _reply,
        lambda _: {"delay": round(LATE_S * 1000)},
        is_executed=True,
        status=None,
        duration_s=LATE_S,
        label=f"reply {LATE_S:g} s late",
    ),
    CallFault.REQUEST_CUT: FaultSpec("disconnect", _upload, _cut_in_body),
    CallFault.DEADLOCK: _server_error("deadlock", status=None, needs_transaction=True),
    CallFault.ERROR_AND_CLOSE: _server_error("error_and_close", status=None),
    CallFault.ERROR_IN_200: _server_error("error_in_200", status="200 with an error"),
    CallFault.SLOW_DOWN: _server_error("slow_down", status="503"),
    CallFault.IDLE_CLOSED: FaultSpec(
        "close_idle",
        lambda call: call.messages[0],
        label="idle connections closed",
        is_on_link=True,
    ),
    CallFault.OVERTAKEN: FaultSpec(
        "stall",
        _reply,
        lambda _: {"delay": round(LATE_S * 1000)},
        is_executed=True,
        status=None,
        label="late, and overtaken",
        is_on_link=True,
    ),
    CallFault.READ_ONLY: replace(
        _server_error("read_only", status=None), label="read-only after failover", is_on_link=True
    ),
    CallFault.REPEATED: FaultSpec(
        "disconnect",
        lambda call: _request(call) or _reply(call),
        label="fails repeatedly",
        is_on_link=True,
        wait_s=TIMEOUT_WAIT_S,
    ),
    CallFault.SILENT: FaultSpec(
        "silence",
        lambda call: call.messages[0],
        label="open connections silent",
        is_on_link=True,
        wait_s=TIMEOUT_WAIT_S,
    ),
}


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
    message: CapturedMessage, run: Sequence[CapturedMessage], call: CallSite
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
    if call.key.after:  # its place among all commits depends on the timing of background work
        previous = _previous_identities(message, run)
        if name := previous.get(id(message)):
            aim["after"] = general_name(name)
            counted = [one for one in counted if matches(aim["after"], previous.get(id(one), ""))]
    aim["ordinal"] = next((n for n, other in enumerate(counted) if other is message), 0)
    return aim


def _previous_identities(like: CapturedMessage, run: Sequence[CapturedMessage]) -> dict[int, str]:
    """Return the last other identity before each message of one link and direction, by its `id`."""
    last_two: dict[int, tuple[str, str]] = {}
    previous = {}
    for message in run:
        if (message.link, message.direction) != (like.link, like.direction):
            continue
        earlier, latest = last_two.get(message.connection, ("", ""))
        if message.identity not in (message.kind, latest):
            earlier, latest = last_two[message.connection] = (latest, message.identity)
        previous[id(message)] = earlier
    return previous
