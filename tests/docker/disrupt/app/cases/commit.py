"""Defect: a transaction is retried after a lost connection, although it may have been committed.

Fix: the transaction also records an idempotency key.
"""

import time
from http import HTTPStatus

import psycopg

from ._database import create_tables, write_invoice
from ._server import serve

MAX_ATTEMPTS = 10


def place(order):
    for _ in range(MAX_ATTEMPTS):
        try:
            write_invoice(order)
        except psycopg.OperationalError:
            time.sleep(0.3)
        else:
            return HTTPStatus.OK
    return HTTPStatus.SERVICE_UNAVAILABLE


def web():
    create_tables()
    serve(post=place)
