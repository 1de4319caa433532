"""The description of bit rot on a node's disk."""

from __future__ import annotations

import msgspec

from straybit_faults.flip import FlipIdError

MAX_BLOCK_BYTES = 1 << 24


class BitRot(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """Damage to one file of the node `host`: by default, a flipped bit in the workload's data.

    It can also aim at the object `key` in `bucket`, or at a `value`, and `offset` then counts from
    their start. Without them, `offset` is a position in the file.
    `path` chooses the file, with the wildcards of a shell.
    `bit` is 0 to 7; the default is the lowest one that is 0.
    Instead of a flip, `zero` clears the block of that many bytes, and `truncate` cuts the file.
    With `restart=False`, a container is only paused for the change.
    With `control=True`, everything happens except the change.
    """

    host: str
    bucket: str | None = None
    key: str | None = None
    offset: int | None = None
    bit: int | None = None
    value: str | bytes | None = None
    path: str | None = None
    zero: int = 0
    truncate: bool = False
    restart: bool = True
    control: bool = False


def check_arguments(rot: BitRot) -> None:
    """Raise FlipIdError if the arguments contradict each other, or are out of range."""
    is_file_offset = rot.offset is not None and rot.key is None and rot.value is None
    is_block_size = type(rot.zero) is int and 0 <= rot.zero <= MAX_BLOCK_BYTES
    is_text = isinstance(rot.value, str | bytes) and len(rot.value) > 0
    kinds = [rot.bit is not None, bool(rot.zero), rot.truncate]
    rules = {
        "pass both a bucket and a key": (rot.bucket is None) == (rot.key is None),
        "aim at either an object or a value": rot.key is None or rot.value is None,
        "value= must be text or bytes, and not empty": rot.value is None or is_text,
        "offset= must be 0 or a positive integer": _is_below(rot.offset, 2**63),
        "bit= must be 0 to 7": _is_below(rot.bit, 8),
        "zero= must be the size of a block, such as 4096, and at most 16 MiB": is_block_size,
        "choose one of bit=, zero= and truncate=": sum(kinds) <= 1,
        "path= must be text": rot.path is None or isinstance(rot.path, str),
        "an offset in a file needs path=": bool(rot.path) or not is_file_offset,
    }
    for advice, holds in rules.items():
        if not holds:
            raise FlipIdError(f"{rot!r}: {advice}")


def _is_below(number: object, limit: int) -> bool:
    return number is None or (isinstance(number, int) and 0 <= number < limit)
