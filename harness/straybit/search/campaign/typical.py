"""One message that stands for the differing messages of its kind; pure.

It has only the bits that a flip is likely to find in the next one.
An unknown protocol has a single kind, so only their size tells its data from its heartbeats.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.workload.values import MARKER
from straybit.engine.capture.logins import UNKNOWN
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.spots import common_fields, sized_fields
from straybit.search.campaign.space import RecordedMessage, describe_message
from straybit.search.campaign.spec import MessageSelector
from straybit_faults.about import drop_namesakes
from straybit_faults.toxics.transports import DATAGRAM
from straybit_faults.wire import Message


def describe_typical(
    selector: MessageSelector, messages: Sequence[CapturedMessage]
) -> RecordedMessage:
    """Return the smallest message with data, reduced to the fields that most of those have."""
    samples = sorted(_with_data(messages), key=lambda message: len(message.data))
    layouts = [sized_fields(drop_namesakes(sample.fields), len(sample.data)) for sample in samples]
    lengths = {field.name: field.length for field in common_fields(layouts)}
    shared = [[field for field in layout if field.name in lengths] for layout in layouts]
    layout = max(shared, key=len)
    data = samples[shared.index(layout)].data
    fields = tuple(msgspec.structs.replace(field, length=lengths[field.name]) for field in layout)
    recorded = describe_message(selector, Message(selector.kind, len(data), fields), data)

    smallest = len(samples[0].data)
    others = [len(message.data) for message in messages if len(message.data) < smallest]
    if not others:
        return recorded
    # Sizes vary a little from run to run, so draw the line halfway.
    return msgspec.structs.replace(recorded, min_size=(max(others) + smallest + 1) // 2)


def describe_uncertainty(typical: RecordedMessage, messages: Sequence[CapturedMessage]) -> str:
    """Return a warning if flips may hit messages of different sizes, or an empty string."""
    sizes = {len(message.data) for message in messages if len(message.data) >= typical.min_size}
    if len(sizes) < 2:
        return ""
    return (
        f"The messages of {typical.aimed} have {min(sizes)} to {max(sizes)} bytes. "
        "Each flip hits the next one, so the same bit may have another outcome in another run."
    )


def _with_data(messages: Sequence[CapturedMessage]) -> Sequence[CapturedMessage]:
    if of_workload := [message for message in messages if MARKER.encode() in message.data]:
        return of_workload
    if messages[0].wire not in (UNKNOWN, DATAGRAM):
        return messages
    largest = max(len(message.data) for message in messages)
    return [message for message in messages if 2 * len(message.data) > largest]
