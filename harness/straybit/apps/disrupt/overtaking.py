"""Tell whether a read has got a late reply that was meant for an earlier request.

straybit sends the same read before the fault, while the late reply is on its way, and afterwards.
The second answer is somebody else's if it alone differs, has a value of the late reply,
and was fetched on that reply's connection.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence

from straybit.apps.disrupt.resend import can_resend
from straybit.apps.disrupt.sites import CallSite
from straybit.apps.disrupt.steps import fields_of
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.replies import refusal_in
from straybit.quoting import gate
from straybit_faults.wire import Direction, FieldClass

Messages = Sequence[CapturedMessage]


def find_read(link: str, calls: Sequence[CallSite]) -> CallSite | None:
    """Return the test's last read that can be sent again, and that causes a call on `link`."""
    times = [call.at for call in calls if call.key.link == link]
    for call in reversed(calls):
        is_from_caller = link.startswith(f"{call.key.callee}:")
        if call.is_write or not (is_from_caller and call.replies and can_resend(call.requests)):
            continue
        if any(call.at <= at <= call.replies[-1].at for at in times):
            return call
    return None


def describe_mix_up(
    read: CallSite, late: CallSite, *, before: Messages, during: Messages, after: Messages
) -> str:
    """Return which field of the read came from the `late` reply, or an empty string."""
    connection = (late.key.link, late.messages[0].connection, Direction.UP)
    if not any((one.link, one.connection, one.direction) == connection for one in during):
        return ""
    first, second, third = (_answer(read, messages) for messages in (before, during, after))
    foreign = _values_in(late.replies)
    for name, value in second.items():
        if name in first and first[name] == third.get(name) != value and value in foreign:
            return gate.mask(f"{read.key.name} returned the reply to {late.key.name} as its {name}")
    return ""


def _answer(read: CallSite, messages: Messages) -> dict[str, str]:
    """Return the fields of the reply to the read; none if that reports an error."""
    place = (read.key.link, Direction.DOWN, read.requests[0].identity)
    replies = [one for one in messages if (one.link, one.direction, one.identity) == place][-1:]
    return {} if any(map(refusal_in, replies)) else dict(fields_of(replies))


def _values_in(replies: Messages) -> set[str]:
    values: set[str] = set()
    for reply in replies:
        values.update(leaf.text for leaf in reply.leaves)
        payload = (field for field in reply.fields if field.cls is FieldClass.PAYLOAD)
        values.update(reply.content_of(field.name).decode("latin-1") for field in payload)
    return values - {""}
