"""The driver of MongoDB keeps the contract."""

from .._contract.suite import Contract
from .server import Mongodb


class TestMongodb(Contract):
    server_type = Mongodb
