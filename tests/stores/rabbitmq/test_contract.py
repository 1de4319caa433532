"""The driver of RabbitMQ keeps the contract."""

from .._contract.suite import Contract
from .server import Rabbitmq


class TestRabbitmq(Contract):
    server_type = Rabbitmq
