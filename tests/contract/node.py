"""A small cluster that runs as processes or in containers: `node.py NAME HOST:PORT PEER...`.

`lb-1` forwards requests to `storage-1`, which speaks a little S3 and verifies only Content-MD5.
Gossip nodes tell each other an epoch with a CRC, and a version without one. The highest wins.
"""

import base64
import hashlib
import http.client
import os
import socket
import socketserver
import sys
import threading
import time
import zlib
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

BEAT_S = 0.2
FAILED_AFTER_S = 1.5
SLOW_RESTART_S = 1.5
"""How long `gossip-3` needs when it starts again."""


def parse(address):
    host, port = address.split(":")
    return host, int(port)


NAME = sys.argv[1]
LISTEN, *PEERS = map(parse, sys.argv[2:])


class Web(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        status, reply = self.forward(body) if PEERS else self.store(body)
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_DELETE = serve  # noqa: N815 - the names are those of http.server

    def forward(self, body):
        headers = {name: value for name, value in self.headers.items() if name != "Expect"}
        storage = http.client.HTTPConnection(*PEERS[0], timeout=1)
        try:
            storage.request(self.command, self.path, body, headers)
            reply = storage.getresponse()
            return reply.status, reply.read()
        except OSError:
            return 502, b""

    def store(self, body):
        md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
        if self.headers["Content-MD5"] not in (None, md5):
            return 400, b"<Error><Code>BadDigest</Code></Error>"
        if "?list-type" in self.path:
            return 200, b"<ListBucketResult></ListBucketResult>"
        if self.command == "GET":
            return (200, objects[self.path]) if self.path in objects else (404, b"")
        objects[self.path] = body
        return 200, b""


class Gossip(socketserver.StreamRequestHandler):
    def handle(self):
        match self.rfile.readline().decode().split():
            case ["health"]:
                recent = [at for at in heard.values() if time.monotonic() - at < FAILED_AFTER_S]
                self.wfile.write(b"%d peers\n" % len(recent))
            case ["state"]:
                self.wfile.write(b"version %d\n" % max(versions))
            case [sender, epoch, crc, version]:
                if int(crc) != zlib.crc32(epoch.encode()):
                    sys.stdout.buffer.write(b"CRC of \xff is off\n")
                else:
                    heard[sender] = time.monotonic()
                    versions.add(int(version))


def gossip(peer):
    while not threading.Event().wait(BEAT_S):
        with suppress(OSError), socket.create_connection(peer, BEAT_S) as connection:
            connection.sendall(f"{NAME} 4711 {zlib.crc32(b'4711')} {max(versions)}\n".encode())
            connection.recv(1)


objects = {}
heard = {}
versions = {1234}

if NAME == "gossip-3":
    marker = Path(os.environ["DATA"], "started")
    if marker.exists():
        threading.Event().wait(SLOW_RESTART_S)
    marker.touch()
is_gossip = NAME.startswith("gossip")
for peer in PEERS if is_gossip else ():
    threading.Thread(target=gossip, args=[peer], daemon=True).start()
ThreadingHTTPServer.server_bind = socketserver.TCPServer.server_bind  # without a name server
ThreadingHTTPServer(LISTEN, Gossip if is_gossip else Web).serve_forever()
