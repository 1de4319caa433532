"""A small shop: `web` puts orders into a queue, and `worker` writes an invoice for each.

Each order in the queue has a checksum, unless SEAL is `no`.
"""

import json
import os
import sys
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
import redis


def connect():
    """Return a connection to the database."""
    return psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)


def seal(text):
    """Return the checksum of a text."""
    return f"{zlib.crc32(text.encode()):08x}" if os.environ["SEAL"] != "no" else ""


class Web(BaseHTTPRequestHandler):
    """POST /orders with {"id": 7, "price": 19.99}, then GET /orders/7 until it is billed."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        """Take an order."""
        order = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.server.queue.lpush("orders", f"{seal(order)} {order}")
        self.answer(202, {})

    def do_GET(self):
        """Return what was billed."""
        order = self.path.rpartition("/")[2]
        with connect() as db:
            row = db.execute("SELECT price FROM invoice WHERE id = %s", [order]).fetchone()
        if row is None:
            self.answer(404, {})
        elif row[0] is None:
            self.answer(409, {"refused": True})
        else:
            self.answer(200, {"price": float(row[0])})

    def answer(self, status, content):
        """Send JSON."""
        body = json.dumps(content).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def serve():
    """Run the web service."""
    with connect() as db:
        db.execute("CREATE TABLE IF NOT EXISTS invoice (id int PRIMARY KEY, price numeric)")
    server = ThreadingHTTPServer(("", 8000), Web)
    server.queue = redis.Redis.from_url(os.environ["REDIS_URL"])
    server.serve_forever()


def work():
    """Write an invoice for each order; that of a damaged one has no price."""
    queue = redis.Redis.from_url(os.environ["REDIS_URL"])
    db = connect()
    while True:
        waiting = queue.brpop("orders", timeout=1)
        if waiting is None:
            continue
        checksum, _, text = waiting[1].decode().partition(" ")
        order = json.loads(text, parse_float=str)
        if checksum != seal(text):
            print("order with a wrong checksum")
            order["price"] = None
        db.execute("INSERT INTO invoice VALUES (%s, %s)", [order["id"], order["price"]])
        print("finished order", order["id"])


if __name__ == "__main__":
    match sys.argv[1]:
        case "web":
            serve()
        case "worker":
            work()
