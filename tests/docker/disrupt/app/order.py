"""The end-to-end test of every case: place an order, and wait until it is billed."""

import json
import os
import random
import time
from http import HTTPStatus
from http.client import HTTPConnection

BILLING_TIMEOUT_S = 3


def request(method, path, content=None):
    """Send one request, without retries, and return the status of the reply."""
    connection = HTTPConnection("127.0.0.1", int(os.environ["PORT"]), timeout=20)
    body = json.dumps(content).encode() if content else None
    connection.request(method, path, body, {"Content-Type": "application/json"})
    reply = connection.getresponse()
    json.load(reply)
    return reply.status


def wait_for_invoice(order_id):
    deadline = time.monotonic() + BILLING_TIMEOUT_S
    while True:
        status = request("GET", f"/orders/{order_id}")
        if status != HTTPStatus.NOT_FOUND or time.monotonic() > deadline:
            return status
        time.sleep(0.1)


def main():
    order_id = int(os.environ.get("STRAYBIT_ID") or random.randrange(10**8, 10**9))
    status = request("POST", "/orders", {"id": order_id, "cents": 1999})
    if status == HTTPStatus.ACCEPTED:
        status = wait_for_invoice(order_id)
    assert status == HTTPStatus.OK, status


if __name__ == "__main__":
    main()
