"""The contract as a class of tests, from which each store's folder derives its own."""

from typing import ClassVar

import pytest

from .clauses import check, clauses_for
from .server import Server

TIMEOUT_S = 900
"""The first test also fetches the server, and starts it."""


@pytest.mark.fetched
@pytest.mark.timeout(TIMEOUT_S)
class ServerTests:
    """Tests that share one server."""

    server_type: ClassVar[type[Server]]

    @pytest.fixture(scope="class")
    @classmethod
    def server(cls):
        with cls.server_type.running() as server:
            yield server


class Contract(ServerTests):
    """One test for each clause. Each has a run of its own."""

    def pytest_generate_tests(self, metafunc):
        clauses = clauses_for(self.server_type)
        metafunc.parametrize("clause", clauses.values(), ids=clauses)

    def test_contract(self, server, clause):
        """The driver keeps this clause on a real server."""
        check(server, clause)
