"""An HTTP server that holds one price: PUT stores it, and GET takes it out again.

Usage: store.py PORT. It prints the port on which it listens, which matters if PORT is 0.
"""

import sys
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import guards

prices = {}


class Store(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # send each reply in one piece

    def do_PUT(self):
        price = self.rfile.read(int(self.headers["Content-Length"]))
        try:
            guards.selected_guard()(price, self.headers["X-Checksum"])
        except guards.RefusedError as error:
            self.reply(HTTPStatus.UNPROCESSABLE_ENTITY, str(error).encode())
        except guards.DroppedError:
            self.reply(HTTPStatus.OK)
        except guards.StuckError:
            self.rfile.read()
        else:
            prices[self.path] = price
            self.reply(HTTPStatus.OK)

    def do_GET(self):
        if self.path in prices:
            price = prices.pop(self.path)
            self.reply(HTTPStatus.OK, price, guards.headers_for(price))
        else:
            self.reply(HTTPStatus.NOT_FOUND)

    def reply(self, status, body=b"", headers=None):
        self.send_response_only(status)
        for name, value in (headers or {"Content-Length": len(body)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def handle(self):
        # A client that hangs is disconnected. A traceback in the log would count as a complaint.
        with suppress(ConnectionError):
            super().handle()


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Store)
    print(server.server_port, flush=True)
    server.serve_forever()
