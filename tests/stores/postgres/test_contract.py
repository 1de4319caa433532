"""The driver of PostgreSQL keeps the contract."""

from .._contract.suite import Contract
from .server import Postgres


class TestPostgres(Contract):
    server_type = Postgres
