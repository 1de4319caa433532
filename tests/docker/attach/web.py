"""A web service that keeps a price in Redis, over a pool of connections that stay open.

ON_CLOSE says what it does with a connection that was closed: `reconnect` at once,
`fail` one request and then reconnect, stay `broken`, or `exit`.
"""

import collections
import contextlib
import http.server
import os
import socket
import time

ON_CLOSE = os.environ.get("ON_CLOSE", "reconnect")


def connect():
    """Return a connection to Redis, as soon as it listens."""
    while True:
        with contextlib.suppress(OSError):
            return socket.create_connection((os.environ.get("STORE", "store"), 6379), timeout=2)
        time.sleep(0.05)


def store_and_read(link, price):
    """Return the price as Redis has stored it."""
    command = b"*3\r\n$3\r\nSET\r\n$5\r\nprice\r\n$%d\r\n%s\r\n" % (len(price), price)
    for request in (command, b"*2\r\n$3\r\nGET\r\n$5\r\nprice\r\n"):
        link.sendall(request)
        reply = link.recv(4096)
        if not reply:
            raise ConnectionResetError
    return reply.split()[-1]


class Web(http.server.BaseHTTPRequestHandler):
    """POST stores and returns a price. GET returns the caller's address."""

    def do_POST(self):
        price = self.rfile.read(int(self.headers["Content-Length"]))
        if outside := os.environ.get("OUTSIDE"):
            socket.create_connection((outside, 6379)).close()
        pool.rotate()
        while True:
            try:
                return self.answer(200, store_and_read(pool[0], price))
            except OSError:
                if ON_CLOSE == "exit":
                    os._exit(1)
                if ON_CLOSE != "broken":
                    pool[0] = connect()
                if ON_CLOSE != "reconnect":
                    return self.answer(500, b"error")

    def do_GET(self):
        self.answer(200, self.client_address[0].removeprefix("::ffff:").encode())

    def answer(self, status, body):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Server(http.server.HTTPServer):
    """Listens on IPv4 and IPv6."""

    address_family = socket.AF_INET6

    def server_bind(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)


time.sleep(float(os.environ.get("START_S", "0")))
pool = collections.deque(connect() for _ in range(int(os.environ.get("POOL", "1"))))
Server(("::", 8000), Web).serve_forever()
