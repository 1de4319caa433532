"""A balancer and two S3 servers, with the defects that /tmp/defects names.

The balancer sends requests to the servers in turn. A server copies each write to its peer before
it stores it, and answers reads from its own disk. Each defect that acts is noted in /tmp/witness.
"""

import base64
import hashlib
import http.client
import itertools
import socket
import threading
import zlib
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

NAME = socket.gethostname()
SERVERS = ("storage-1", "storage-2")
DISK = Path("/tmp/disk")
DEFECTS = Path("/tmp/defects")
WITNESS = Path("/tmp/witness")
HEALTH_PORT = 7001
RESET_PORT = 7004
CHECKSUM_HEADERS = ("Content-MD5", "x-amz-checksum-crc32")
BUFFER_BYTES = 65_536

UNAVAILABLE = 503, b"<Error><Code>ServiceUnavailable</Code></Error>"
BAD_DIGEST = 400, b"<Error><Code>BadDigest</Code></Error>"
NO_SUCH_KEY = 404, b"<Error><Code>NoSuchKey</Code></Error>"
NOT_IMPLEMENTED = 501, b"<Error><Code>NotImplemented</Code></Error>"

turns = itertools.cycle(SERVERS)
is_stuck = threading.Event()
is_read_only = threading.Event()


def note(word):
    with WITNESS.open("a") as witness:
        witness.write(f"{word}\n")


def acts(defect):
    """Return whether a defect is planted. Call this only where it makes a difference."""
    is_planted = defect in DEFECTS.read_text().split()
    if is_planted:
        note(defect)
    return is_planted


def erase_disk():
    for file in DISK.iterdir():
        file.unlink(missing_ok=True)


def lose_one_object():
    """Remove one of the workload's objects. The newest two may not have been acknowledged."""
    files = [file for file in DISK.iterdir() if file.read_bytes().startswith(b"sbdata")]
    files.sort(key=lambda file: file.stat().st_mtime_ns)
    files[-3].unlink()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def respond(self):
        self.body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        status, reply = self.relay(next(turns)) if NAME == "lb" else self.serve()
        self.send_response_only(status)
        self.send_header("ETag", '"1"')
        self.send_header("Content-Length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_POST = do_DELETE = respond  # noqa: N815 - the names are those of http.server

    def relay(self, server, *, keeps_checksums=True):
        headers = {"Via": NAME}
        for name in CHECKSUM_HEADERS:
            if keeps_checksums and name in self.headers:
                headers[name] = self.headers[name]
        try:
            with closing(http.client.HTTPConnection(server, timeout=1.5)) as connection:
                connection.request(self.command, self.path, self.body, headers)
                response = connection.getresponse()
                return response.status, response.read()
        except (OSError, http.client.HTTPException):
            return UNAVAILABLE

    def replicate(self, *, keeps_checksums=True):
        if self.headers["Via"] != "lb":
            return 200, b""
        (peer,) = set(SERVERS) - {NAME}
        result = self.relay(peer, keeps_checksums=keeps_checksums)
        if result == UNAVAILABLE:
            note("alone")
            if acts("erases-when-alone"):
                erase_disk()
        return result

    def serve(self):
        path, _, query = self.path.partition("?")
        file = DISK / hashlib.sha256(path.encode()).hexdigest()
        part = file.with_suffix(".part")
        if path.count("/") == 1:
            return 200, b"<ListBucketResult/>"
        match self.command:
            case "GET":
                return (200, file.read_bytes()) if file.exists() else NO_SUCH_KEY
            case "PUT":
                return self.put(part if query else file)
            case "POST":
                return self.complete(part, file) if "uploadId" in query else self.begin_multipart()
        return 204, b""

    def begin_multipart(self):
        if acts("no-multipart"):
            return NOT_IMPLEMENTED
        return 200, b"<Result><UploadId>1</UploadId></Result>"

    def complete(self, part, file):
        self.replicate()
        part.rename(file)
        return 200, b"<Result/>"

    def put(self, file):
        if is_stuck.is_set():
            return UNAVAILABLE
        if is_read_only.is_set() and self.headers["Via"] == "lb":
            return UNAVAILABLE
        if not self.matches_checksums():
            note("damage")
            if not self.skips_check(file):
                self.reject(file)
                return BAD_DIGEST
        status, reply = self.replicate(keeps_checksums=self.protects_copy())
        if status == 200:
            file.write_bytes(self.body)
        return status, reply

    def protects_copy(self):
        return self.matches_checksums() and not acts("copies-unchecked")

    def matches_checksums(self):
        body = self.body
        if len(body) > BUFFER_BYTES and acts("hashes-first-buffer"):
            body = body[:BUFFER_BYTES]
        md5, crc = (self.headers[name] for name in CHECKSUM_HEADERS)
        if md5:
            return base64.b64decode(md5) == hashlib.md5(body).digest()
        if crc:
            order = "little" if acts("swaps-crc-bytes") else "big"
            return int.from_bytes(base64.b64decode(crc), order) == zlib.crc32(body)
        return True

    def skips_check(self, file):
        if len(self.body) > BUFFER_BYTES and acts("trusts-large"):
            return True
        if file.suffix == ".part" and acts("trusts-parts"):
            return True
        return acts(f"{NAME}-trusts-all")

    def reject(self, file):
        if acts("stores-rejected"):
            file.write_bytes(self.body)
        if file.exists() and acts("deletes-previous"):
            file.unlink()
        if acts("erases-on-rejection"):
            erase_disk()
        if acts("copies-rejected"):
            self.replicate(keeps_checksums=False)
        if acts("gets-stuck"):
            is_stuck.set()


def reset():
    is_stuck.clear()
    is_read_only.clear()
    WITNESS.write_text("")


def serve_control(port, action):
    with socket.create_server(("127.0.0.1", port)) as listener:
        while True:
            with listener.accept()[0] as connection:
                action()
                connection.sendall(b"ok\n")


DEFECTS.touch()
if DISK.exists():
    note("restart")
    if acts("erases-on-start"):
        erase_disk()
    if acts("loses-one-on-start"):
        lose_one_object()
    if acts("starts-read-only"):
        is_read_only.set()
DISK.mkdir(exist_ok=True)
for control in ((HEALTH_PORT, lambda: None), (RESET_PORT, reset)):
    threading.Thread(target=serve_control, args=control, daemon=True).start()
ThreadingHTTPServer(("", 80), Handler).serve_forever()
