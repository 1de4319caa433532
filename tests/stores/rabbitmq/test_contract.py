"""The driver of RabbitMQ keeps the contract."""

import pytest

from .._contract.suite import Contract
from .server import Rabbitmq


@pytest.mark.slow
class TestRabbitmq(Contract):
    server_type = Rabbitmq
