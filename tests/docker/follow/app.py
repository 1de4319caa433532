"""An application for tests: `web` queues what it gets, `worker` stores it, and `web` returns it.

MODE says what happens to an order on its way:
`plain`, `sealed` (with a CRC), `packed` (compressed, then binary),
`tls` (the store speaks TLS) or `upload` (any bytes).
"""

import json
import os
import random
import ssl
import struct
import subprocess
import sys
import urllib.request
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import redis

MODE = os.environ["MODE"]
queue = redis.Redis(os.environ.get("QUEUE", "queue"))


def pack(body):
    """Return what goes into the queue."""
    if MODE == "sealed":
        return b"%08x %s" % (zlib.crc32(body), body)
    return zlib.compress(body) if MODE == "packed" else body


def unpack(item):
    """Return what was packed. Raises ValueError if its checksum is wrong."""
    if MODE == "sealed":
        seal, _, item = item.partition(b" ")
        if seal != b"%08x" % zlib.crc32(item):
            raise ValueError("order with a wrong checksum")
    return zlib.decompress(item) if MODE == "packed" else item


class Vault:
    """A store that speaks TLS."""

    context = ssl._create_unverified_context()

    def set(self, key, value):
        """Store a value."""
        urllib.request.urlopen(
            f"https://vault:8443/{key}", value, context=self.context, timeout=5
        ).close()

    def get(self, key):
        """Return a value, or nothing."""
        with urllib.request.urlopen(
            f"https://vault:8443/{key}", context=self.context, timeout=5
        ) as answer:
            return answer.read()


store = Vault() if MODE == "tls" else queue


class Web(BaseHTTPRequestHandler):
    """POST an order, then GET it until it is there."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        """Take an order."""
        queue.lpush("orders", pack(self.rfile.read(int(self.headers["Content-Length"]))))
        self.answer(202, b"")

    def do_GET(self):
        """Return what the worker stored."""
        found = store.get("invoice") if self.path != "/health" else b""
        if found and found != b"no" and MODE == "packed":
            found = b'{"price": %.2f}' % struct.unpack("<d", found)
        self.answer(
            404 if found is None or (self.path != "/health" and not found) else 200, found or b""
        )

    def answer(self, status, body):
        """Send a reply."""
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Log no requests."""


class Safe(Web):
    """The store that speaks TLS."""

    stored = b""

    def do_POST(self):
        """Store a value."""
        Safe.stored = self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(200, b"")

    def do_GET(self):
        """Return it once."""
        self.answer(200, Safe.stored)
        Safe.stored = b""


def work():
    """Store each order."""
    while True:
        waiting = queue.brpop("orders", timeout=1)
        if waiting is None:
            continue
        if MODE == "plain":
            print(
                "warning: checkpoint", "".join(random.choices("ghijklmnop", k=12)), flush=True
            )  # never the same
        try:
            body = unpack(waiting[1])
            if MODE == "plain" and json.loads(body)["price"] > 50:
                print("free shipping", flush=True)  # the worker believes a wrong price
            store.set(
                "invoice",
                struct.pack("<d", json.loads(body)["price"]) if MODE == "packed" else body,
            )
        except (ValueError, zlib.error) as error:
            print(f"{error} (logged in with {os.environ['QUEUE_PASSWORD']})", flush=True)
            store.set("invoice", b"no")


def lock():
    """Serve the store that speaks TLS."""
    command = (
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=vault -keyout /tmp/key -out /tmp/cert"
    )
    subprocess.run(command.split(), check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/tmp/cert", "/tmp/key")
    server = ThreadingHTTPServer(("", 8443), Safe)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()


if __name__ == "__main__":
    match sys.argv[1]:
        case "web":
            ThreadingHTTPServer(("", 8000), Web).serve_forever()
        case "worker":
            work()
        case "vault":
            lock()
