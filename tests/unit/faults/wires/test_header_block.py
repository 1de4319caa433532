"""The blocks of headers of HTTP/2."""

import pytest
from hpack import Encoder

from straybit_faults.wire import FieldClass
from straybit_faults.wires.http2 import MAX_BLOCK, HeaderBlocks


def test_credentials_are_no_payload():
    """Random flips cannot hit headers with credentials."""
    block = Encoder().encode(
        dict.fromkeys(("authorization", "set-cookie", "x-api-key", "x-auth-token", "x-user"), "a")
    )
    _, fields = HeaderBlocks().read(block, is_last=True)
    assert [one.name for one in fields if one.cls is FieldClass.PAYLOAD] == ["header.x-user"]


def test_a_block_without_an_end():
    """A block is given up once it exceeds the limit."""
    blocks = HeaderBlocks()
    blocks.read(bytes(MAX_BLOCK), is_last=False)
    with pytest.raises(ValueError, match="headers of more than"):
        blocks.read(b"\0", is_last=False)
