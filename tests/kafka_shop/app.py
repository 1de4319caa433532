"""`app.py web|worker`: a shop whose orders go through Kafka into PostgreSQL; see docs/applications/disrupt.md."""

import json
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from clients import CLIENTS


def query(statement, *values):
    """Return the first row of a statement's result, as soon as the database answers."""
    while True:
        try:
            with psycopg.connect("postgresql://postgres@db/postgres", autocommit=True) as database:
                cursor = database.execute(statement, values)
                return cursor.fetchone() if cursor.description else None
        except psycopg.OperationalError:
            time.sleep(0.2)


def bill(offset, value):
    """Write an invoice. Its key makes a repeated delivery harmless, but not a repeated Produce."""
    order = json.loads(value, parse_float=str)
    time.sleep(float(os.environ["WORK_S"]))
    statement = "insert into invoice (position, id, price) values (%s, %s, %s)"
    query(f"{statement} on conflict do nothing", offset, order["id"], order["price"])


class Web(BaseHTTPRequestHandler):
    """The shop's API."""

    def do_POST(self):
        """Accept an order once the broker has it."""
        order = self.rfile.read(int(self.headers["Content-Length"]))
        if not query("select 1 from invoice where id = %s", json.loads(order)["id"]):
            send(order)
        self._reply(202, {})

    def do_GET(self):
        """Return the price on an invoice."""
        row = query("select price from invoice where id = %s", int(self.path.split("/")[-1]))
        self._reply(200 if row else 404, {"price": float(row[0])} if row else {})

    def _reply(self, status, content):
        body = json.dumps(content).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


make_sender, consume = CLIENTS[os.environ["CLIENT"]]
if sys.argv[1] == "worker":
    consume(bill)
query("create table if not exists invoice (position bigint primary key, id bigint, price numeric)")
send = make_sender()
ThreadingHTTPServer(("", 8000), Web).serve_forever()
