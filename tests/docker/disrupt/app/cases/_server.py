"""The HTTP server of every service."""

import json
import traceback
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.reply_with(self.server.post, json.loads(body))

    def do_GET(self):
        self.reply_with(self.server.get, self.path.rpartition("/")[2])

    def reply_with(self, view, argument):
        try:
            result = view(argument)
        except Exception:
            traceback.print_exc()
            result = HTTPStatus.INTERNAL_SERVER_ERROR

        if isinstance(result, bytes):
            status, body = HTTPStatus.OK, result
        else:
            status, body = result, json.dumps({"status": result.phrase}).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def serve(*, post=None, get=None):
    """Serve forever on port 8000.

    `post` gets the JSON body, and `get` the last segment of the path.
    Each returns an HTTPStatus, or the bytes of a successful reply.
    """
    server = ThreadingHTTPServer(("", 8000), Handler)
    server.post = post
    server.get = get
    server.serve_forever()
