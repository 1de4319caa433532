"""Tell generated values, such as ids and times, from data that differs between runs.

A flip in a request's id, a duration or a nonce says nothing about the application's data,
and would be reported as damage. When in doubt, a value counts as generated:
reports name it among what was not flipped.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import pairwise

from straybit.quoting.patterns import is_secret_name, looks_random
from straybit_faults.about import COUNT
from straybit_faults.values import Leaf

UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.IGNORECASE)

MAX_COUNTER_STEP = 100
"""An integer that grows by no more than this from run to run is taken for a counter."""

_GENERATED_NAMES = frozenset(
    """
    id ids uuid guid pk key cursor offset seq sequence version revision pid port xid cas tag
    at ts time timestamp date created updated modified expires exp iat ttl age
    duration elapsed took latency uptime ms ns seconds
    nonce salt iv csrf boundary checksum crc hash digest etag md sha hmac mac signature sig
    """.split()  # noqa: SIM905 - a literal list would take a line for each word
) | {COUNT}
"""The last words of names such as `order_id`, `createdAt` and `sha256`."""

_AMOUNT_NAME = re.compile(r"price|amount|total|balance|cost|cents|quantity|qty", re.IGNORECASE)
_NAME_WORD = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
_TIME = re.compile(r"\d{4}-\d\d-\d\d|\d\d:\d\d:\d\d|\d{8}T\d{4}")
_LONG_NUMBER = re.compile(r"-?\d{9,}(?:[.-]\d+)?")
"""Seconds since 1970, a checksum in decimal, or a random id."""
_HEX = re.compile(r"(?=\d*[a-f])[0-9a-f]{6,}", re.IGNORECASE)
_TOKEN = re.compile(r"[\w+/=.:$-]{12,}")
_INTEGER = re.compile(r"[0-9]{1,8}")


def is_generated(versions: Sequence[Leaf]) -> bool:
    """Return whether a value is an id, a time, a nonce or a checksum, given it in each run."""
    leaf = versions[-1]
    if leaf.type not in ("number", "text") or leaf.field.startswith(("header.", "trailer.")):
        return True
    last_word = "".join(_NAME_WORD.findall(leaf.name)[-1:]).lower()
    if last_word in _GENERATED_NAMES or is_secret_name(leaf.name):
        return True
    texts = [version.text for version in versions]
    if any(map(_looks_generated, texts)):
        return True
    return is_counter(texts) and not _AMOUNT_NAME.search(leaf.name)


def _looks_generated(text: str) -> bool:
    if _TIME.search(text) or _LONG_NUMBER.fullmatch(text) or _HEX.fullmatch(text):
        return True
    if UUID.search(text):
        # A test makes a title unique like this: note-UUID. A key or a path is an id.
        rest = UUID.sub("", text)
        return not any(map(str.isalpha, rest)) or ":" in rest or "/" in rest
    return _TOKEN.fullmatch(text) is not None and looks_random(text)


def is_counter(texts: Sequence[str]) -> bool:
    """Return whether a value, as it was in consecutive runs, counts upwards like an id."""
    if not all(map(_INTEGER.fullmatch, texts)):
        return False
    steps = [later - earlier for earlier, later in pairwise(map(int, texts))]
    return all(0 < step <= MAX_COUNTER_STEP for step in steps)
