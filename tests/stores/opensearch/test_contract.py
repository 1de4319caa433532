"""The driver of OpenSearch keeps the contract."""

import pytest

from .._contract.suite import Contract
from .server import Opensearch


@pytest.mark.slow
class TestOpensearch(Contract):
    server_type = Opensearch
