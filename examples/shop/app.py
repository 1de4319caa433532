"""A small shop: `web` puts orders into a queue, and `worker` writes an invoice for each.

Each order in the queue has a checksum, unless SEAL is `no`.
A lost reply or a crash can lose an order, unless ACK is `yes`.
"""

import json
import os
import sys
import time
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
import redis


def connect():
    """Return a connection to the database."""
    return psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)


class FailoverRedis(redis.Redis):
    """Reconnects when its server has become a replica."""

    def execute_command(self, *args, **options):
        try:
            return super().execute_command(*args, **options)
        except redis.ReadOnlyError:
            self.connection_pool.disconnect()
            raise


def open_queue():
    """Return a client of Redis. With ACK, it replaces connections that no longer work."""
    if os.environ.get("ACK") == "yes":
        return FailoverRedis.from_url(os.environ["REDIS_URL"], socket_timeout=10)
    return redis.Redis.from_url(os.environ["REDIS_URL"])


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
    server.queue = open_queue()
    server.serve_forever()


def bill(db, message, insert):
    """Write the invoice for an order; that of a damaged one has no price."""
    checksum, _, text = message.decode().partition(" ")
    order = json.loads(text, parse_float=str)
    if checksum != seal(text):
        print("order with a wrong checksum")
        order["price"] = None
    db.execute(insert, [order["id"], order["price"]])
    print("finished order", order["id"])


def work():
    """Bill each order. The defect: BRPOP removes the order before it is billed."""
    queue = open_queue()
    db = connect()
    while True:
        if waiting := queue.brpop("orders", timeout=1):
            bill(db, waiting[1], "INSERT INTO invoice VALUES (%s, %s)")


def work_and_acknowledge():
    """Keep each order in the list `billing` until it is billed. Billing it again does nothing."""
    queue = open_queue()
    while True:
        try:
            unfinished = queue.lindex("billing", 0)
            if message := unfinished or queue.blmove("orders", "billing", 1, src="RIGHT"):
                with connect() as db:
                    bill(db, message, "INSERT INTO invoice VALUES (%s, %s) ON CONFLICT DO NOTHING")
                queue.lrem("billing", 1, message)
        except (redis.RedisError, psycopg.OperationalError) as error:
            print("retrying after an error:", error)
            time.sleep(0.2)


if __name__ == "__main__":
    match sys.argv[1]:
        case "web":
            serve()
        case "worker" if os.environ["ACK"] == "yes":
            work_and_acknowledge()
        case "worker":
            work()
