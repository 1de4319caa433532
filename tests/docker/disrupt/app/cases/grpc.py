"""Defect: the channel's retry policy repeats a call after UNAVAILABLE, and the bank charges again.

Fix: the bank uses the order's id as an idempotency key.
"""

import json
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus

import grpc

from . import FIXED
from ._ledger import Ledger
from ._server import serve

messages, services = grpc.protos_and_services("cases/bank.proto")

RETRY_POLICY = {
    "maxAttempts": 5,
    "initialBackoff": "0.2s",
    "maxBackoff": "1s",
    "backoffMultiplier": 2,
    "retryableStatusCodes": ["UNAVAILABLE", "RESOURCE_EXHAUSTED"],
}
SERVICE_CONFIG = {"methodConfig": [{"name": [{}], "retryPolicy": RETRY_POLICY}]}
CHANNEL_OPTIONS = {
    "grpc.service_config": json.dumps(SERVICE_CONFIG),
    # By default, a channel waits up to two minutes to reconnect, and 30 s to resolve a name again.
    "grpc.initial_reconnect_backoff_ms": 200,
    "grpc.max_reconnect_backoff_ms": 500,
    "grpc.dns_min_time_between_resolutions_ms": 500,
    # With keepalive, gRPC sets TCP_USER_TIMEOUT, which ends a connection that has gone silent.
    "grpc.keepalive_time_ms": 300_000,
    "grpc.keepalive_timeout_ms": 5_000,
}


def web():
    channel = grpc.insecure_channel("bank:8000", list(CHANNEL_OPTIONS.items()))
    stub = services.BankStub(channel)

    def place(order):
        stub.Charge(messages.Order(**order), timeout=8, wait_for_ready=True)
        return HTTPStatus.OK

    serve(post=place)


class Bank(services.BankServicer):
    def __init__(self):
        self._ledger = Ledger()

    def Charge(self, order, context):  # noqa: N802 - the name in bank.proto
        self._ledger.charge(order.id, order.cents, idempotent=FIXED)
        return messages.Receipt(order_id=order.id)


def bank():
    server = grpc.server(ThreadPoolExecutor(max_workers=4))
    services.add_BankServicer_to_server(Bank(), server)
    server.add_insecure_port("0.0.0.0:8000")
    server.start()
    server.wait_for_termination()
