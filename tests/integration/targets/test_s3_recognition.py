"""How `init` finds the port of an S3 server."""

import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

from straybit.targets.compose.description.description import S3Settings
from straybit.targets.compose.drafting.s3_tryout import find_s3_port


class TwoApis(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(403)
        self.end_headers()
        if self.headers.get("Authorization", "").startswith("AWS "):
            self.wfile.write(b"<Error><Code>AccessDenied</Code><Region>north</Region></Error>")


def test_a_server_may_speak_s3_only_to_signed_requests():
    """OpenStack Swift answers all others with its own API."""
    model = {"services": {"store": {"ports": [{"target": 8080}]}}}
    with HTTPServer(("127.0.0.1", 0), TwoApis) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        services = SimpleNamespace(
            application=SimpleNamespace(model=model), published=lambda *_: server.server_address
        )
        assert find_s3_port(services, "store", print) == S3Settings("KEY", "SECRET", 8080, "north")


class OtherProtocol(BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"-ERR unknown command\r\n")


def test_a_server_of_another_protocol_is_not_called_silent():
    """It has answered with an error."""
    model = {"services": {"store": {"ports": [{"target": 6379}]}}}
    lines = []
    with HTTPServer(("127.0.0.1", 0), OtherProtocol) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        services = SimpleNamespace(
            application=SimpleNamespace(model=model), published=lambda *_: server.server_address
        )
        assert find_s3_port(services, "store", lines.append) is None
    assert lines == ["store:6379 answered, but not in plain HTTP."]
