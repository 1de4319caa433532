"""The names by which messages are compared between runs.

This module does no I/O.
"""

from __future__ import annotations

import re
from functools import lru_cache

from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.recording import generalise
from straybit_faults.identity import split_action

MAX_REMEMBERED_NAMES = 16_384

UNKNOWN_NAME = "data"
"""The kind and the name of every message in an unknown protocol."""
FORMERLY_UNKNOWN_WIRES = ("kafka", "smtp")
"""The protocols that version 0.4 read as unknown ones."""
FORMERLY_UNKNOWN_COMMAND_WIRES = ("smtp",)
"""The same for a command's links. A Kafka broker must be recognised there, to be refused."""

_PAGE_ASSET = re.compile(r"GET [^?]*\.(?:m?js|css|woff2?|ttf|otf|eot|(?:js|css)\.map)(?:\?|$)")
_TOKEN = re.compile(r"(?<![\w-])(?=[\w-]*[A-Z]{2})(?=[\w-]*[a-z])(?:(?<==)[\w-]{16,}|[\w-]{32,})")
"""An id in Base64, which may have no digit, and may begin or end with a separator."""


@lru_cache(maxsize=MAX_REMEMBERED_NAMES)
def general_name(identity: str) -> str:
    """Return an identity with `*` for its ids and tokens."""
    return generalise(_TOKEN.sub("0", identity))


def former_name(message: CapturedMessage) -> str:
    """Return the general name that a message had in version 0.4."""
    if message.wire in FORMERLY_UNKNOWN_WIRES:
        return UNKNOWN_NAME
    return general_name(split_action(message.identity)[0])


def is_page_asset(message: CapturedMessage) -> bool:
    """Return whether a message asks for a script, a style sheet or a font, or delivers one."""
    return _PAGE_ASSET.match(message.identity) is not None
