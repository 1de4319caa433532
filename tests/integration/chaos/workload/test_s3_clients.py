"""What each mode of client sends, and how a client handles every kind of reply."""

import base64
import hashlib
import threading
import zlib
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from botocore.parsers import ResponseParserError, RestXMLParser

from straybit.chaos.workload.s3_clients import MODES, PARSE, S3, Reply
from straybit.outcome import by_luck

BODY = b"four score and seven"
CRC32 = base64.b64encode(zlib.crc32(BODY).to_bytes(4, "big")).decode()
SHA256 = hashlib.sha256(BODY)
ERROR = b"<?xml version='1.0'?><Error><Code>%s</Code><Message>no</Message></Error>"
COVERS = {"content-md5", "x-amz-checksum-crc32", "x-amz-checksum-sha256"}
"""Headers with a digest of the body.

`x-amz-content-sha256` has either a digest or a marker for none.
"""


class Server(ThreadingHTTPServer):
    """Answers every request with `status`, `headers` and `body`, and keeps what was sent."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.status, self.headers, self.body = 200, {}, b""
        self.sent = []
        self.keeps_alive = False
        self.disconnected = threading.Event()

    def close_request(self, request):
        """Record the end of a connection."""
        super().close_request(request)
        self.disconnected.set()

    def reply(self, status=200, body=b"", **headers):
        """Set the reply to all further requests; `_` in a header's name stands for `-`."""
        self.status, self.body = status, body
        self.headers = {name.replace("_", "-"): value for name, value in headers.items()}


class Handler(BaseHTTPRequestHandler):
    """One connection."""

    protocol_version = "HTTP/1.1"

    def do(self):
        """Record a request with any method, and send the configured reply."""
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        sent = {name.lower(): value for name, value in self.headers.items()}
        self.server.sent.append((self.command, self.path, sent, body))
        self.send_response(self.server.status)
        for name, value in (
            {"Content-Length": str(len(self.server.body))} | self.server.headers
        ).items():
            self.send_header(name, value)
        self.send_header("Connection", "keep-alive" if self.server.keeps_alive else "close")
        self.end_headers()
        self.wfile.write(self.server.body)

    do_PUT = do_GET = do  # noqa: N815 - names that http.server calls

    def log_message(self, *_):
        """Do not log to standard error."""


@pytest.fixture
def server():
    with Server() as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture
def client(server):
    """Makes a client in a mode."""
    with_mode = {}

    def make(mode="today-default"):
        s3 = with_mode[mode] = S3(f"http://127.0.0.1:{server.server_port}", MODES[mode])
        return s3

    yield make
    for s3 in with_mode.values():
        s3.close()


WIRE = {
    "2008-plain": {},
    "2008-md5": {"content-md5": base64.b64encode(hashlib.md5(BODY).digest()).decode()},
    "today-off": {},
    "today-signed": {"x-amz-content-sha256": SHA256.hexdigest()},
    "today-crc32": {"x-amz-checksum-crc32": CRC32},
    "today-sha256": {"x-amz-checksum-sha256": base64.b64encode(SHA256.digest()).decode()},
    "today-default": {"x-amz-checksum-crc32": CRC32, "x-amz-content-sha256": SHA256.hexdigest()},
}


@pytest.mark.parametrize("name", MODES)
def test_each_mode_on_the_wire(server, client, name):
    """A mode sends exactly the digests in its name, computed from the body."""
    assert client(name).put("bucket", "key", BODY).ok
    ((method, path, sent, body),) = server.sent
    assert (method, path, body) == ("PUT", "/bucket/key", BODY)
    digests = {n: v for n, v in sent.items() if n in COVERS}
    if sent["x-amz-content-sha256"] != "UNSIGNED-PAYLOAD":
        digests["x-amz-content-sha256"] = sent["x-amz-content-sha256"]
    assert digests == WIRE[name]
    assert set(filter(None, MODES[name].checksum.lower().split(", "))) == set(digests)


@pytest.mark.parametrize("name", MODES)
def test_text_is_sent_as_utf8(server, client, name):
    """Every mode can write a `str`."""
    assert client(name).put("bucket", "key", "9 €").ok
    assert [body for *_, body in server.sent] == ["9 €".encode()]


def test_a_body_that_cannot_be_sent_raises(server, client):
    """The caller's mistake does not look like a rejected upload."""
    with pytest.raises(TypeError, match="the body must be bytes or str, not int"):
        client("2008-md5").put("bucket", "key", 19)
    assert server.sent == []


def test_reply_of_a_put_and_a_get(server, client):
    """The reply has the ETag without quotes, and the complete body."""
    server.reply(ETag='"abc"', body=BODY)
    assert client().get("bucket", "key").body == BODY
    server.reply(ETag='"abc"')
    assert client().put("bucket", "key", BODY) == Reply(True, etag="abc")


@pytest.mark.parametrize(
    ("keys", "signer"), [(("mine", "secret"), "mine"), (("mine", ""), "straybit")]
)
def test_requests_are_signed_with_the_given_keys(server, client, monkeypatch, keys, signer):
    """Unless both keys are given, the client signs with placeholders."""
    loader = (
        client()._client._loader
    )  # a new one would take 0.2 s to read the description of S3 again
    monkeypatch.setattr("botocore.session.create_loader", lambda *_: loader)
    with closing(S3(f"http://127.0.0.1:{server.server_port}", keys=keys)) as s3:
        s3.get("bucket", "key")
    ((_, _, sent, _),) = server.sent
    assert f"Credential={signer}/" in sent["authorization"]


def test_closing_a_client_ends_its_connection(server, client):
    """The connection stays open for further requests until then."""
    server.keeps_alive = True
    s3 = client()
    assert s3.put("bucket", "key", BODY).ok
    assert not server.disconnected.is_set()
    s3.close()
    assert server.disconnected.wait(5)


@pytest.mark.parametrize(
    ("reply", "refusal"),
    [
        (Reply(True), ""),
        (Reply(False, 0, "ReadTimeoutError"), ""),
        (Reply(False, 400, "BadDigest"), "http:400:BadDigest"),
        (Reply(False, 200, noticed_by="client:checksum"), "client:checksum"),
    ],
)
def test_a_refusal_names_who_noticed(reply, refusal):
    """Neither a success nor a missing reply is a refusal."""
    assert reply.refusal == refusal


@pytest.mark.parametrize(
    ("status", "code"), [(404, "NoSuchKey"), (400, "BadDigest"), (503, "SlowDown")]
)
def test_errors_have_their_status_and_code(server, client, status, code):
    """The client reports the server's error and does not retry,
    because a retry would hide the fault.
    """
    server.reply(status, ERROR % code.encode(), Content_Type="application/xml")
    for call in (lambda s3: s3.get("bucket", "key"), lambda s3: s3.put("bucket", "key", BODY)):
        server.sent.clear()
        reply = call(client())
        assert (reply.ok, reply.status, reply.code, reply.noticed_by) == (False, status, code, "")
        assert len(server.sent) == 1


def test_short_body_is_no_reply(server, client):
    """A body that is shorter than its declared length is not returned as a value."""
    server.reply(body=BODY, Content_Length=str(len(BODY) + 5))
    reply = client().get("bucket", "key")
    assert (reply.ok, reply.status, reply.body, reply.noticed_by) == (False, 0, b"", "")
    assert reply.code


def test_refused_connection_is_no_reply(dead_port):
    """Without a server, the reply has status 0 and the kind of error."""
    with closing(S3(f"http://127.0.0.1:{dead_port}")) as s3:
        reply = s3.get("bucket", "key")
    assert (reply.ok, reply.status, reply.code) == (False, 0, "EndpointConnectionError")


def test_the_environments_proxy_is_passed_by(server, client, dead_http_proxy):
    """HTTP_PROXY is ignored, because a cluster's endpoints are on this machine."""
    server.reply(body=BODY)
    assert client().get("bucket", "key").body == BODY


@pytest.mark.parametrize(
    ("mode", "noticed"), [("today-default", "client:checksum"), ("2008-plain", "")]
)
def test_damaged_body_of_a_get(server, client, mode, noticed):
    """Today's client checks the body against its checksum and rejects it.

    A client of 2008 accepts it.
    """
    server.reply(body=b"F" + BODY[1:], x_amz_checksum_crc32=CRC32)
    reply = client(mode).get("bucket", "key")
    assert (reply.ok, reply.status, reply.noticed_by) == (not noticed, 200, noticed)


@pytest.mark.parametrize(
    "header", [{"Last_Modified": "Sun, 22 Nov 2x26 05:00:00 GMT"}, {"x_amz_missing_meta": "1x"}]
)
def test_unreadable_header_is_noticed_by_luck(server, client, header):
    """An invalid date or number is noticed by luck, and no value is returned."""
    server.reply(body=BODY, **header)
    got = client().get("bucket", "key")
    assert (got.ok, got.status, got.noticed_by) == (False, 0, PARSE)
    assert by_luck([got.noticed_by])


@pytest.mark.parametrize(("status", "seen"), [(300, (False, 300, "")), (600, (False, 0, PARSE))])
def test_status_that_is_none(server, client, status, seen):
    """One bit turns 200 into a status that S3 never sends:
    the client returns no value and does not crash.
    """
    server.reply(status, BODY, x_amz_checksum_crc32=CRC32)
    got = client().get("bucket", "key")
    assert (got.ok, got.status, got.noticed_by) == seen


def test_reply_that_the_client_gives_up_on_is_noticed_by_luck(server, client, monkeypatch):
    """A reply that botocore cannot parse returns no value and does not crash the workload."""

    def give_up(*_):
        raise ResponseParserError("invalid XML received")

    s3 = client()
    monkeypatch.setattr(RestXMLParser, "_do_parse", give_up)
    got = s3.put("bucket", "key", BODY)
    assert (got.ok, got.status, got.code, got.noticed_by) == (
        False,
        0,
        "ResponseParserError",
        PARSE,
    )


@pytest.mark.parametrize("body", [b"<Error><Code>Slow", ERROR.replace(b"</Code>", b"</Kode>")])
def test_error_stands_though_its_text_is_unreadable(server, client, body):
    """An error with invalid XML is still reported by its status."""
    server.reply(500, body, Content_Type="application/xml")
    got = client().get("bucket", "key")
    assert (got.ok, got.status, got.noticed_by) == (False, 500, "")
