"""The driver of Elasticsearch keeps the contract."""

import pytest

from .._contract.suite import Contract
from .server import Elasticsearch


@pytest.mark.slow
class TestElasticsearch(Contract):
    server_type = Elasticsearch
