"""The driver of MySQL and MariaDB keeps the contract."""

from .._contract.suite import Contract
from .server import Mariadb


class TestMariadb(Contract):
    server_type = Mariadb
