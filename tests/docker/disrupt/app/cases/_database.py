"""The tables in PostgreSQL, and the queries that several applications share."""

from http import HTTPStatus

import psycopg

from . import FIXED

SCHEMA = """
CREATE TABLE IF NOT EXISTS invoice (order_id bigint, cents int);
CREATE TABLE IF NOT EXISTS idempotency_key (order_id bigint PRIMARY KEY);
CREATE TABLE IF NOT EXISTS account (name text PRIMARY KEY, cents bigint);
INSERT INTO account VALUES ('buyer', 5000000), ('seller', 0) ON CONFLICT DO NOTHING;
"""


def connect(*, autocommit=False):
    return psycopg.connect("postgresql://postgres@db?connect_timeout=3", autocommit=autocommit)


def create_tables():
    with connect() as db:
        db.execute(SCHEMA)


def claim(db, order):
    """Record the order's id in the open transaction. Return False if it was recorded before."""
    insert = "INSERT INTO idempotency_key VALUES (%s) ON CONFLICT DO NOTHING"
    return db.execute(insert, [order["id"]]).rowcount == 1


def write_invoice(order):
    """Write an invoice in one transaction. Only the fixed version is idempotent."""
    with connect() as db:
        if FIXED and not claim(db, order):
            return
        db.execute("INSERT INTO invoice VALUES (%s, %s)", [order["id"], order["cents"]])


def find_invoice(order_id):
    with connect(autocommit=True) as db:
        row = db.execute("SELECT cents FROM invoice WHERE order_id = %s", [order_id]).fetchone()
    return HTTPStatus.OK if row else HTTPStatus.NOT_FOUND
