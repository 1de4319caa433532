"""The data in messages, also in compressed ones, for flips that are aimed at a value."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import pairwise

from straybit_faults.about import Value, WholeMessage, drop_namesakes, whole
from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.memberlist.bodies import read_stream_body
from straybit_faults.wires.memberlist.cursor import Cursor
from straybit_faults.wires.memberlist.envelope import COMPRESSED_STREAM
from straybit_faults.wires.memberlist.packets import read_content

_PART = re.compile(r"^part\d+\.")


def find_values(message: WholeMessage) -> Iterator[Value]:
    """Yield the data in a message. A value has the same name in every part of a compound."""
    for field in _select_data(drop_namesakes(message.fields)):
        yield whole(message, field, _PART.sub("", field.name))


def find_unpacked_data(encoding: str, content: bytes) -> list[Field]:
    """Return the data in the content of the field `compressed`. Raises ValueError."""
    cursor = Cursor(content)
    if encoding == COMPRESSED_STREAM:
        bodies = [read_stream_body(cursor)]
    else:
        _, bodies = read_content(cursor)
    if cursor.left:
        raise ValueError("the message does not fill the compressed data")
    return [field for body in bodies for field in _select_data(body.fields)]


def _select_data(fields: Iterable[Field]) -> Iterator[Field]:
    """Yield the payload fields, except those that are split into further fields."""
    for field, following in pairwise([*fields, Field("", 0, 0)]):
        is_split = following.name.startswith(f"{field.name}.")
        if field.cls is FieldClass.PAYLOAD and field.length and not is_split:
            yield field
