"""The driver of Kafka keeps the contract."""

import pytest

from .._contract.suite import Contract
from .server import Kafka


@pytest.mark.slow
class TestKafka(Contract):
    server_type = Kafka
