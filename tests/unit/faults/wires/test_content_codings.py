"""The encoding with which the wires `http1` and `http2` label a body."""

from __future__ import annotations

import pytest
from hpack import Encoder
from talks import Heard, heard

from straybit_faults.wires import find_wire

HELLO = (b">PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",)
PROTOBUF = {"content-type": "application/x-protobuf"}
LABELS = [
    ({}, ""),
    *(({"content-encoding": name}, "") for name in ("gzip", "zstd", "identity", "aws-chunked")),
    ({"content-encoding": "BR"}, "br"),
    ({"content-encoding": "identity, deflate"}, "deflate"),
    ({"content-encoding": "snappy", **PROTOBUF}, "unread: the body has the coding snappy"),
    ({"content-encoding": "gzip, br"}, "unread: the body has several codings (gzip, br)"),
    (PROTOBUF, "protobuf"),
    ({"content-type": "application/vnd.google.protobuf; proto=shop.Order"}, "protobuf"),
    ({"content-type": "application/proto"}, "protobuf"),
    ({"content-type": "application/vnd.google.protobuf; encoding=delimited"}, ""),
    ({"content-type": "application/protobuf+json"}, ""),
    ({"content-type": "application/connect+proto"}, ""),
    ({"content-encoding": "gzip", **PROTOBUF}, ""),
]


def encodings(messages: list[Heard]) -> list[str]:
    """The encoding of each value."""
    about = find_wire(messages[0].wire).about
    return [value.encoding for message in messages for value in about.values(message)]


def frame(kind: int, content: bytes, flags: int = 4) -> bytes:
    """One HTTP/2 frame of stream 1."""
    return len(content).to_bytes(3) + bytes([kind, flags, 0, 0, 0, 1]) + content


@pytest.mark.parametrize(("headers", "label"), LABELS)
def test_http1_labels_bodies(headers: dict[str, str], label: str) -> None:
    """Requests and replies are labelled, but not the arguments in a target."""
    lines = "".join(f"{name.title()}: {value}\r\n" for name, value in headers.items())
    rest = f"{lines}Content-Length: 3\r\n\r\nabc".encode()
    talk = b">PUT /k?n=1 HTTP/1.1\r\n" + rest, b"<HTTP/1.1 200 OK\r\n" + rest
    assert encodings(heard("http1", *talk)) == ["", label, label]


def test_a_transfer_coding_is_stacked_on_a_content_coding() -> None:
    """Only `chunked` does not count."""
    head = b">PUT /k HTTP/1.1\r\nContent-Encoding: br\r\nTransfer-Encoding: %s\r\n\r\n"
    assert encodings(heard("http1", head % b"chunked")) == ["br"]
    assert "several codings (br, gzip)" in encodings(heard("http1", head % b"gzip, chunked"))[0]


@pytest.mark.parametrize(("headers", "label"), LABELS)
def test_http2_labels_bodies(headers: dict[str, str], label: str) -> None:
    """Each direction has its own encoding."""
    request = frame(1, Encoder().encode({":method": "PUT", ":path": "/k", **headers}))
    reply = frame(1, Encoder().encode({":status": "200", "content-encoding": "br"}))
    padded = frame(0, b"\1abc\0", flags=8)
    talk = b">" + request, b"<" + reply, b">" + frame(0, b"abc", 0), b"<" + padded
    assert encodings(heard("http2", *HELLO, *talk)) == [label, "br"]


def test_http2_reads_only_the_first_frame_of_a_compressed_body() -> None:
    """Later frames cannot be unpacked alone. An empty frame does not count."""
    headers = {":method": "PUT", ":path": "/k", "content-encoding": "gzip"}
    body = frame(0, b"", 0) + frame(0, b"abc", 0) * 2
    messages = heard("http2", *HELLO, b">" + frame(1, Encoder().encode(headers)) + body)
    assert encodings(messages) == ["", "unread: a compressed body is split into several frames"]
