"""Defect: the debit and the credit of a transfer are committed separately.

Fix: one transaction, with an idempotency key so that the customer can try again.
"""

from http import HTTPStatus

from . import FIXED
from ._database import claim, connect, create_tables
from ._server import serve

DEBIT = "UPDATE account SET cents = cents - %s WHERE name = 'buyer'"
CREDIT = "UPDATE account SET cents = cents + %s WHERE name = 'seller'"


def place(order):
    with connect(autocommit=not FIXED) as db:
        if FIXED and not claim(db, order):
            return HTTPStatus.OK
        db.execute(DEBIT, [order["cents"]])
        db.execute(CREDIT, [order["cents"]])
    return HTTPStatus.OK


def web():
    create_tables()
    serve(post=place)
