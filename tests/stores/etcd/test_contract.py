"""The driver of etcd keeps the contract."""

from .._contract.suite import Contract
from .server import Etcd


class TestEtcd(Contract):
    server_type = Etcd
