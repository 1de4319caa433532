"""Defect: urllib3 retries a POST, and the bank charges each attempt.

Fix: the bank uses the order's id as an idempotency key.
In `charge-audited`, the bank also logs every attempt in its ledger, which is no defect.
"""

from http import HTTPStatus

import urllib3

from . import FIXED, VARIANT
from ._ledger import Ledger
from ._server import serve


def web():
    retries = urllib3.Retry(
        total=6, allowed_methods=["POST"], status_forcelist=[429, 503], backoff_factor=0.1
    )
    pool = urllib3.PoolManager(retries=retries, timeout=3)

    def place(order):
        reply = pool.request("POST", "http://bank:8000/charges", json=order)
        return HTTPStatus.OK if reply.status == HTTPStatus.OK else HTTPStatus.BAD_GATEWAY

    serve(post=place)


def bank():
    ledger = Ledger()

    def charge(order):
        if VARIANT == "audited":
            ledger.append(f"attempt {order['id']}")
        ledger.charge(order["id"], order["cents"], idempotent=FIXED)
        return HTTPStatus.OK

    serve(post=charge)
