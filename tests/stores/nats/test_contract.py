"""The driver of NATS keeps the contract."""

from .._contract.suite import Contract
from .server import Nats


class TestNats(Contract):
    server_type = Nats
