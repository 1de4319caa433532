"""The driver of Redis and Valkey keeps the contract."""

from .._contract.suite import Contract
from .server import Redis, ValkeyCluster


class TestRedis(Contract):
    server_type = Redis


class TestValkeyCluster(Contract):
    server_type = ValkeyCluster
