"""A web service whose database client has its default settings.

`MODE=doubling` repeats an INSERT whose reply was lost. `MODE=correct` does that safely.
`MODE=optional` answers from memory, and ignores a database that it cannot reach.
"""

import json
import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

if os.environ["DB"] == "mysql":
    import pymysql as driver

    LOGIN = {"user": "shop", "database": "shop"}
else:
    import psycopg as driver

    LOGIN = {"user": "postgres"}

MODE = os.environ["MODE"]
PASSWORD = "only-inside-tls"
TRIES = 1 if MODE == "optional" else 15
prices = {}


def with_retries(work):
    for _ in range(TRIES):
        try:
            with driver.connect(host="db", password=PASSWORD, autocommit=True, **LOGIN) as db:
                return work(db.cursor())
        except (driver.OperationalError, OSError):
            time.sleep(0.2)
    if MODE != "optional":
        raise ConnectionError("the database is down")
    return None


def find_price(cursor, number):
    cursor.execute("select price from invoice where id = %s", [number])
    row = cursor.fetchone()
    return row and row[0]


def insert(cursor, number, price):
    if MODE != "correct" or find_price(cursor, number) is None:
        cursor.execute("insert into invoice (id, price) values (%s, %s)", [number, price])


class Web(BaseHTTPRequestHandler):
    def do_POST(self):
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])), parse_float=str)
        with_retries(lambda cursor: insert(cursor, order["id"], order["price"]))
        if MODE == "optional":
            prices[order["id"]] = order["price"]
        self.reply(201, {})

    def do_GET(self):
        number = int(self.path.split("/")[-1])
        price = prices.get(number) or with_retries(lambda cursor: find_price(cursor, number))
        self.reply(200 if price else 404, {"price": price and float(price)})

    def reply(self, status, content):
        body = json.dumps(content).encode()
        self.wfile.write(
            b"HTTP/1.0 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)
        )


ThreadingHTTPServer(("", 8000), Web).serve_forever()
