"""The driver of Consul keeps the contract."""

from .._contract.suite import Contract
from .server import Consul


class TestConsul(Contract):
    server_type = Consul
