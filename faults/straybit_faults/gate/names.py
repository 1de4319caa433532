"""Read a DNS query, and deny that its name exists (RFC 1035, section 4.1); pure."""

from __future__ import annotations

from typing import NamedTuple

_HEADER_BYTES = 12
_TYPE_AND_CLASS_BYTES = 4
_REVERSE_LOOKUP = 12
_NO_SUCH_NAME = b"\x81\x83"
"""The flags of a recursive reply with the code NXDOMAIN."""
_ONE_QUESTION = b"\0\1" + bytes(6)


class Question(NamedTuple):
    """`denial` is the reply. A reverse lookup asks for the name of an address."""

    name: str
    is_reverse: bool
    denial: bytes


def read_question(query: bytes) -> Question | None:
    """Return the first question of a query, or None if it is cut short."""
    labels = []
    at = _HEADER_BYTES
    while at < len(query) and (length := query[at]):
        labels.append(query[at + 1 : at + 1 + length])
        at += 1 + length
    end = at + 1 + _TYPE_AND_CLASS_BYTES
    if end > len(query):
        return None
    return Question(
        name=b".".join(labels).decode("ascii", errors="replace").lower(),
        is_reverse=int.from_bytes(query[at + 1 : at + 3]) == _REVERSE_LOOKUP,
        denial=query[:2] + _NO_SUCH_NAME + _ONE_QUESTION + query[_HEADER_BYTES:end],
    )
