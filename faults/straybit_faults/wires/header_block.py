"""The headers of HTTP/2 in one direction, and where their values are (RFC 7541); pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from hpack import Decoder, HPACKError
from hpack.hpack import decode_integer

from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.header_names import header_class

MAX_BLOCK = 1 << 20
"""Maximum number of bytes in a block of headers, and in the table of earlier ones."""

_NO_DATA = frozenset({"content-type", "te", "grpc-status"})


class HeaderBlocks:
    """Decodes block after block. A block may continue in the next frame."""

    def __init__(self) -> None:
        self._decoder = Decoder(MAX_BLOCK)
        self._decoder.max_allowed_table_size = MAX_BLOCK
        self._begun = b""

    def read(self, piece: bytes, *, is_last: bool) -> tuple[dict[str, str], list[Field]]:
        """Return the headers of a block that ends with `piece`, and the values in that piece. Raises ValueError."""
        earlier, block = len(self._begun), self._begun + piece
        if len(block) > MAX_BLOCK:
            raise ValueError(f"headers of more than {MAX_BLOCK} bytes")
        self._begun = b"" if is_last else block
        try:
            found = self._decoder.decode(block, raw=True) if is_last else []
        except HPACKError as error:
            raise ValueError(f"headers that cannot be decoded: {error}") from error
        headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in found]
        values = _locate(memoryview(block), (name for name, _ in headers))
        return dict(headers), [value.move(-earlier) for value in values if value.at >= earlier]


def _locate(block: memoryview, names: Iterable[str]) -> Iterator[Field]:
    """Yield the values of headers, which the decoder does not locate. One that was sent before may only be a number."""
    at = 0
    for name in names:
        while block[at] & 0xE0 == 0x20:  # another size of the table
            at += decode_integer(block[at:], 5)[1]
        first = block[at]
        index, size = decode_integer(block[at:], 7 if first & 0x80 else 6 if first & 0x40 else 4)
        at, length = at + size, 0
        for _ in range(0 if first & 0x80 else 1 if index else 2):  # the name, if it is new, and the value
            length, size = decode_integer(block[at:], 7)
            at += size + length
        if length:
            is_data = name == ":path" or not (name in _NO_DATA or name.startswith(":"))
            yield Field(f"header.{name}", at - length, length, header_class(name) if is_data else FieldClass.PROTOCOL)
