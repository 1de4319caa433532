"""The keys and values that the workload writes. They are easy to find in any output or traffic."""

from __future__ import annotations

import base64
import re
from collections import Counter
from collections.abc import Collection, Iterator

from straybit.chaos.history.operations import digest_of
from straybit.chaos.workload.payloads import payload

MARKER = "sbdata"
"""The beginning of every value. Hexadecimal digits follow."""
VALUE_LENGTH = 20
PADDING_BYTES = (44, 44, 8_000)
"""The sizes of the padding after the value in successive objects.

Many stores keep small ones in their metadata.
"""
TEXT_PADDING = ((128, 8_000), (16, 1_000), (2, 0), (1, 44))
"""Pairs of a period and a length: every so many texts get that much padding.

The first rule that fits counts.
"""
_LONG_MESSAGE_SUFFIX = "ff"
_DIGESTS_IN_LONG_MESSAGE = 320
"""How often a long message repeats its digest, which makes it 5 kB.

One message in 256 is long. RabbitMQ keeps those above 4 kB in other files.
"""
_KEY_MARKER = "sbkey"
"""The beginning of every key. It is not that of values, so a fault can aim at those alone."""

_HOT_MARKER = "sbhot"
"""The beginning of the keys and values of the mixed workload."""

_COUNTING_DIGITS = 5
"""The number of final digits in which the values of one run differ."""

KEY_OR_VALUE_PATTERN = f"(?:{MARKER}|{_KEY_MARKER})[0-9a-f]{{14}}"

_VALUE = re.compile(MARKER + "([0-9a-f]{14})")
_KEY_OR_VALUE = re.compile(f"(?:{MARKER}|{_KEY_MARKER}|{_HOT_MARKER})([0-9a-f]{{14}})")


def make_key(run: int, number: int) -> str:
    """Return the key for one of the workload's writes, made from two numbers.

    `run` identifies the series of writes, and has 32 bits. `number` counts them, and has 24.
    """
    return f"{_KEY_MARKER}{run:08x}{number:06x}"


def make_hot_key(run: int, number: int) -> str:
    """Return the `sbhot...` name of a hot key, from the id of its series and its number.

    Ten keys in a row differ only in their last digit.
    """
    return f"{_HOT_MARKER}{run:08x}{number:06d}"


def number_of_hot_key(key: str) -> int:
    """Return the sequence number in a key of the mixed workload."""
    return int(key.removeprefix(_HOT_MARKER)[len(digits_of(0)) :])


def searchable_run(run: int) -> int:
    """Adjust the id that the workload's keys and values contain, so that a flip can find it.

    The id's hexadecimal digits then end in a letter, for the flip's search of messages.
    They also begin with one, which sets it apart from ids that are counted from 0.
    """
    return 0xF000_000F | (run & 0xFF_FFFF) << 4


def digits_of(run: int) -> str:
    """Return the hexadecimal id that all keys and values in one series of writes contain."""
    return f"{run:08x}"


def prefix_of(run: int) -> str:
    """Return the prefix that all values in one series of the workload's writes share."""
    return MARKER + digits_of(run)


def value_of(key: str) -> bytes:
    """Return the `sbdata...` value that the workload writes to a given key, and to no other."""
    return (MARKER + key.removeprefix(_KEY_MARKER)).encode()


def body_of(key: str) -> bytes:
    """Return the bytes that the workload writes to a key of an object store, with padding."""
    size = PADDING_BYTES[int(key[-4:], 16) % len(PADDING_BYTES)]
    return value_of(key) + payload(0, key, size)


def text_of(key: str) -> bytes:
    """Return the value that the workload writes to a key, padded to a longer line of text.

    This is for stores that accept long values.
    """
    number = int(key[-4:], 16)
    size = next(
        size for step, (every, size) in enumerate(TEXT_PADDING) if number % every == step % every
    )
    return value_of(key) + base64.b64encode(payload(0, key, size * 3 // 4))


def message_of(key: str) -> bytes:
    """Return the message that the workload sends to a broker for a given key.

    It includes a digest, so that a flip cannot turn it into the message of another key.
    """
    is_long = key.endswith(_LONG_MESSAGE_SUFFIX)
    digest = digest_of(key.encode()).encode()
    return value_of(key) + b":" + digest * (_DIGESTS_IN_LONG_MESSAGE if is_long else 1)


def key_of_message(value: bytes) -> str | None:
    """Return the key of a message that the workload sent to a broker; None for any other bytes."""
    key = key_of(value[:VALUE_LENGTH].decode("latin-1"))
    return key if message_of(key) == value else None


def split_key(key: str) -> tuple[str, int]:
    """Split a workload key into the hexadecimal id of its series, and its sequence number."""
    digits = key.removeprefix(_KEY_MARKER)
    return digits[:8], int(digits[8:], 16)


def key_of(key_or_value: str) -> str:
    """Return the `sbkey...` key that belongs to an `sbdata...` value; a key stays as it is."""
    return key_or_value.replace(MARKER, _KEY_MARKER)


def count_values(text: str) -> Counter[str]:
    """Count, by key, how often each of the workload's values occurs in a text of any format."""
    return Counter(_KEY_MARKER + match[1] for match in _VALUE.finditer(text))


def find_changed_values(text: str, keys: Collection[str]) -> dict[str, bytes]:
    """Find the workload's values that occur in a text with one wrong character, by key.

    A change in a value's sequence number is not found, because it may give another key's value.
    """
    key_by_value = {value_of(key).decode(): key for key in keys}
    changed = {}
    for start in {value[:-_COUNTING_DIGITS] for value in key_by_value}:
        for shown in _near_matches(text, start):
            key = key_by_value.get(start + shown[len(start) :])
            if key and "\n" not in shown and _count_differences(start, shown) == 1:
                changed[key] = shown.encode(errors="replace")
    return changed


def _near_matches(text: str, start: str) -> Iterator[str]:
    """Yield the parts of a text that look like an `sbdata...` value with a corrupted prefix.

    With one wrong character, half of the prefix `start` is right, and `str.find` finds that
    quickly. A regular expression with alternatives would keep all other threads waiting for
    seconds.
    """
    middle = len(start) // 2
    for offset, half in ((0, start[:middle]), (middle, start[middle:])):
        at = text.find(half, offset)
        while at >= 0:
            if not text.startswith(start, at - offset):
                yield text[at - offset : at - offset + VALUE_LENGTH]
            at = text.find(half, at + 1)


def _count_differences(start: str, shown: str) -> int:
    return sum(expected != actual for expected, actual in zip(start, shown, strict=False))


def without_workload(text: str) -> str:
    """Return a text, such as a dump of data, without the lines that hold the workload's data.

    A line is removed if it has exactly one workload key or value.
    A line with several may contain other data, too.
    """
    if not _KEY_OR_VALUE.search(text):
        return text
    lines = text.split("\n")
    return "\n".join(line for line in lines if len(set(_KEY_OR_VALUE.findall(line))) != 1)
