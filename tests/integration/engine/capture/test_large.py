"""Large messages: only their beginning is recorded, and what follows them is read as usual."""

import http.client
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess

SIZE = 20_000_000


class Shop(BaseHTTPRequestHandler):
    """Sends a large body, with its length or in chunks, or a price."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        block = b"0123456789abcdef" * 4096
        self.send_response(200)
        if self.path == "/chunked":
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            for _ in range(0, SIZE, len(block)):
                self.wfile.write(b"%x\r\n%s\r\n" % (len(block), block))
            self.wfile.write(b"0\r\n\r\n")
            return
        body = b"19.99" if self.path == "/price" else block * (SIZE // len(block))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def links():
    """One proxy for all tests."""
    with closing(ProxyProcess()) as proxy:
        yield ProxyLinks(proxy.address)


@pytest.fixture(scope="module")
def shop():
    """The port of the server."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Shop) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server.server_port
        server.shutdown()


@pytest.mark.parametrize("path", ["/large", "/chunked"])
def test_only_the_beginning_of_a_large_body_is_recorded(links, shop, path):
    """The next answer on the same connection is found all the same."""
    with closing(
        http.client.HTTPConnection(*links.through("127.0.0.1", shop), timeout=60)
    ) as client:
        for wanted in (path, "/price"):
            client.request("GET", wanted)
            client.getresponse().read()
        passages = links.passages()
    messages = links.read(passages).messages
    assert [(message.kind, message.identity) for message in messages] == [
        (kind, f"GET {wanted}") for wanted in (path, "/price") for kind in ("request", "reply")
    ]
    assert b"0123456789abcdef" in messages[1].data
    assert len(messages[1].data) < SIZE / 20
    assert messages[3].data.endswith(b"19.99")
    assert sum(len(passage.data) for passage in passages) < SIZE / 20
