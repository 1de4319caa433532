"""A decoder for LZW as GIF uses it, and Go's compress/lzw with `LSB` and literals of 8 bits."""

from __future__ import annotations

_CLEAR = 256
_END = 257
_MAX_WIDTH = 12
_INITIAL_TABLE = (*(bytes([byte]) for byte in range(256)), b"", b"")


def decompress(data: bytes, max_size: int) -> tuple[bytes, bool]:
    """Return up to `max_size` bytes of the content, and whether its end was reached.

    `data` may end early. Raises ValueError for a code that is not defined yet.
    """
    content = bytearray()
    table = list(_INITIAL_TABLE)
    previous = b""
    pending = pending_bits = 0
    for byte in data:
        pending |= byte << pending_bits
        pending_bits += 8
        width = min(len(table).bit_length(), _MAX_WIDTH)
        if pending_bits < width:
            continue
        pending, code = divmod(pending, 1 << width)
        pending_bits -= width

        if code == _END:
            return bytes(content), True
        if code == _CLEAR:
            del table[len(_INITIAL_TABLE) :]
            previous = b""
            continue
        entry = _look_up(table, code, previous)
        if previous and len(table) < 1 << _MAX_WIDTH:
            table.append(previous + entry[:1])
        previous = entry
        content += entry
        if len(content) > max_size:
            break
    return bytes(content[:max_size]), False


def _look_up(table: list[bytes], code: int, previous: bytes) -> bytes:
    if code < len(table):
        return table[code]
    if code == len(table) and previous:  # the entry that this very code defines
        return previous + previous[:1]
    raise ValueError(f"LZW code {code} is used before it is defined")
