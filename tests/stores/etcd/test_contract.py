"""The driver of etcd keeps the contract."""

import pytest

from .._contract.suite import Contract
from .server import Etcd


@pytest.mark.slow
class TestEtcd(Contract):
    server_type = Etcd
