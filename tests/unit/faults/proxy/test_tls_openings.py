"""The first bytes of TLS, as OpenSSL sends them."""

from contextlib import suppress

import pytest
from certificates import client_hello

from straybit_faults.proxy.tls.openings import MAX_HELLO_SIZE, has_begun_tls, read_hello

POSTGRES_REQUEST = bytes.fromhex("0000000804d2162f")
MYSQL_REQUEST = b"\x20\0\0\1\x8d\xaa\x3a\0"


@pytest.fixture(scope="module")
def hello():
    return client_hello()


def in_records(message, size):
    pieces = (message[at : at + size] for at in range(0, len(message), size))
    return b"".join(b"\x16\3\1" + len(piece).to_bytes(2) + piece for piece in pieces)


@pytest.mark.parametrize("record_size", [3, 100, 16_384])
def test_a_hello_is_read_after_any_cut(hello, record_size):
    """It may span records, and no part of it is mistaken for the whole."""
    stream = in_records(hello[5:], record_size)
    assert all(read_hello(stream[:cut]) is None for cut in range(len(stream)))
    assert read_hello(stream + b"\x14\3\3\0\1\1") == ("db", ("h2", "http/1.1"))


def test_a_damaged_hello_only_raises_value_error(hello):
    """Any byte may be wrong."""
    for at in range(len(hello)):
        for byte in (b"\0", b"\xff"):
            with suppress(ValueError):
                read_hello(hello[:at] + byte + hello[at + 1 :])


def test_a_hello_has_a_size_limit():
    """The proxy does not buffer the 16 MiB that a client may announce."""
    stream = in_records(b"\1\xff\xff\xff" + bytes(MAX_HELLO_SIZE), 16_384)
    assert read_hello(stream[: MAX_HELLO_SIZE - 1]) is None
    with pytest.raises(ValueError, match="too long"):
        read_hello(stream[:MAX_HELLO_SIZE])


@pytest.mark.parametrize(
    ("from_client", "from_server", "is_tls"),
    [
        (b"\x16\3\1\2\0\1\0\1", b"", True),
        (b"\x16\3\1\2\0\7\0\1", b"", False),
        (POSTGRES_REQUEST, b"S", True),
        (POSTGRES_REQUEST, b"N", False),
        (MYSQL_REQUEST, b"I\0\0\0\x0a8.4", True),
        (MYSQL_REQUEST, b"", False),
        (b"CONNECT ", b"HTTP/1.1", False),  # a tunnel, perhaps to an outside host
        (b"", b"", False),
    ],
)
def test_tls_is_recognised_by_both_openings(from_client, from_server, is_tls):
    """A request that the server declines is not TLS."""
    assert has_begun_tls(from_client, from_server) == is_tls
