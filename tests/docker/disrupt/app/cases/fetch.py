"""Defect: the total of a basket is computed from a reply that may have been cut short.

When http.client reads a body in pieces, it does not report that the body ended early.
Fix: compare the body with Content-Length, and charge each order once.
"""

import shutil
from http import HTTPStatus
from io import BytesIO
from urllib.request import urlopen

from . import FIXED
from ._ledger import Ledger
from ._server import serve

# The body is longer than the headers, so the middle of the reply is among the prices.
PRICES = b"25\n" * 79 + b"24\n"


def web():
    ledger = Ledger()

    def place(order):
        basket = BytesIO()
        with urlopen("http://catalogue:8000/basket", timeout=3) as reply:
            shutil.copyfileobj(reply, basket)
        if FIXED and reply.headers["Content-Length"] != str(basket.tell()):
            return HTTPStatus.BAD_GATEWAY

        total = sum(int(price) for price in basket.getvalue().split())
        ledger.charge(order["id"], total, idempotent=FIXED)
        return HTTPStatus.OK

    serve(post=place)


def catalogue():
    serve(get=lambda _: PRICES)
