"""Encodings of a price, each with the library that its receiver would use to decode it."""

import base64
import email
import gzip
import json
import pickle
import struct
import zlib
from decimal import Decimal
from typing import NamedTuple
from urllib.parse import parse_qs, urlencode
from xml.etree import ElementTree
from xml.sax.saxutils import escape

import brotli
import msgpack
import zstandard

from straybit_faults.about import WholeMessage
from straybit_faults.wire import Direction, Field

REFUSALS = (OSError, EOFError, zlib.error, zstandard.ZstdError, brotli.error)


class Codec(NamedTuple):
    """`needs_text` and `makes_text` say which codecs can be nested."""

    pack: object
    unpack: object
    needs_text: bool = False
    makes_text: bool = False


def multipart(data):
    head = b'--b0undary\r\nContent-Disposition: form-data; name="inner"\r\n\r\n'
    return head + data + b"\r\n--b0undary--\r\n"


def from_multipart(data):
    message = email.message_from_bytes(
        b"Content-Type: multipart/mixed; boundary=b0undary\r\n\r\n" + data
    )
    return message.get_payload(0).get_payload(decode=True)


def bson(name, kind, value):
    body = bytes([kind]) + name + b"\0" + value + b"\0"
    return struct.pack("<i", len(body) + 4) + body


DOCUMENTS = {
    "json": Codec(
        lambda price: b'{"item": "apples", "price": %s}' % str(price).encode(),
        lambda data: json.loads(data, parse_float=Decimal)["price"],
        makes_text=True,
    ),
    "form": Codec(
        lambda price: urlencode({"item": "red apples", "price": price}).encode(),
        lambda data: parse_qs(data.decode())["price"][0],
        makes_text=True,
    ),
    "xml": Codec(
        lambda price: f"<order><item>apples</item><price>{price}</price></order>".encode(),
        lambda data: ElementTree.fromstring(data).findtext("price"),
        makes_text=True,
    ),
    "msgpack": Codec(
        lambda price: msgpack.packb({"item": "apples", "price": float(price)}),
        lambda data: msgpack.unpackb(data)["price"],
    ),
    "pickle": Codec(
        lambda price: pickle.dumps({"item": "apples", "price": price}),
        lambda data: pickle.loads(data)["price"],
    ),
    "protobuf": Codec(
        lambda price: b"\x0a\x06apples\x11" + struct.pack("<d", price),
        lambda data: struct.unpack("<d", data[-8:])[0],
    ),
    "bson": Codec(
        lambda price: bson(b"price", 1, struct.pack("<d", price)),
        lambda data: struct.unpack("<d", data[-9:-1])[0],
    ),
}

WRAPPERS = {
    "base64": Codec(
        base64.b64encode, lambda data: base64.b64decode(data, validate=True), makes_text=True
    ),
    "base64url": Codec(base64.urlsafe_b64encode, base64.urlsafe_b64decode, makes_text=True),
    "gzip": Codec(lambda data: gzip.compress(data, mtime=0), gzip.decompress),
    "zlib": Codec(zlib.compress, zlib.decompress),
    "zstd": Codec(zstandard.compress, zstandard.decompress),
    "zstd with checksum": Codec(
        zstandard.ZstdCompressor(write_checksum=True).compress, zstandard.decompress
    ),
    "multipart": Codec(multipart, from_multipart),
    "msgpack": Codec(lambda data: msgpack.packb([7, data]), lambda data: msgpack.unpackb(data)[1]),
    "pickle": Codec(lambda data: pickle.dumps((7, data)), lambda data: pickle.loads(data)[1]),
    "json": Codec(
        lambda data: json.dumps({"inner": data.decode()}).encode(),
        lambda data: json.loads(data)["inner"].encode(),
        needs_text=True,
        makes_text=True,
    ),
    "form": Codec(
        lambda data: urlencode({"id": 7, "inner": data}).encode(),
        lambda data: parse_qs(data.decode())["inner"][0].encode(),
        needs_text=True,
        makes_text=True,
    ),
    "xml": Codec(
        lambda data: b"<inner>%s</inner>" % escape(data.decode()).encode(),
        lambda data: ElementTree.fromstring(data).text.encode(),
        needs_text=True,
        makes_text=True,
    ),
}


def nest(random, price):
    """Return a price in up to four random encodings, their names, and their codecs, innermost first."""
    name = random.choice(sorted(DOCUMENTS))
    names, codecs = [name], [DOCUMENTS[name]]
    data = codecs[0].pack(price)
    for _ in range(random.randrange(4)):
        fitting = [
            name for name, one in WRAPPERS.items() if codecs[-1].makes_text or not one.needs_text
        ]
        if "multipart" in names:  # the same boundary must not be nested
            fitting.remove("multipart")
        names.append(random.choice(fitting))
        codecs.append(WRAPPERS[names[-1]])
        data = codecs[-1].pack(data)
    return data, names, codecs


def body(data, encoding="", context=b""):
    """A message that is one body."""
    field = Field("body", 0, len(data), encoding=encoding, context=context)
    return WholeMessage(
        direction=Direction.UP, kind="request", identity="", data=data, fields=(field,)
    )
