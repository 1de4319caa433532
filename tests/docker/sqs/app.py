"""`app.py web|worker`: a shop whose orders go through SQS into PostgreSQL, with boto3.

With FIXED, the worker verifies `MD5OfBody`, and bills no order twice.
"""

import hashlib
import json
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
import psycopg

IS_FIXED = bool(os.environ["FIXED"])
VISIBILITY_S = int(os.environ["VISIBILITY_S"])


def query(statement, *values):
    while True:
        try:
            with psycopg.connect("postgresql://postgres@db/postgres", autocommit=True) as database:
                cursor = database.execute(statement, values)
                return cursor.fetchone() if cursor.description else None
        except psycopg.OperationalError:
            time.sleep(0.2)


def find_price(number):
    row = query("select price from invoice where id = %s", number)
    return row and float(row[0])


def bill(job):
    if IS_FIXED and hashlib.md5(job["Body"].encode()).hexdigest() != job["MD5OfBody"]:
        print("error: bad job", flush=True)  # names no check, so only the MD5 field can prove one
        return
    order = json.loads(job["Body"], parse_float=str)
    if not IS_FIXED or find_price(order["id"]) is None:
        query("insert into invoice (id, price) values (%s, %s)", order["id"], order["price"])


class Web(BaseHTTPRequestHandler):
    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"]))
        sqs.send_message(QueueUrl=queue, MessageBody=order.decode())
        self.reply(202, {})

    def do_GET(self):
        price = find_price(int(self.path.split("/")[-1]))
        self.reply(200 if price else 404, {"price": price})

    def reply(self, status, content):
        body = json.dumps(content).encode()
        self.wfile.write(
            b"HTTP/1.0 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)
        )


sqs = boto3.client("sqs", "us-east-1", endpoint_url="http://sqs:8000")
queue = sqs.create_queue(QueueName="orders")["QueueUrl"]
while sys.argv[1] == "worker":
    reply = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=2, VisibilityTimeout=VISIBILITY_S)
    for job in reply.get("Messages", []):
        bill(job)
        sqs.delete_message(QueueUrl=queue, ReceiptHandle=job["ReceiptHandle"])
query("create table if not exists invoice (id bigint, price numeric)")
ThreadingHTTPServer(("", 8000), Web).serve_forever()
