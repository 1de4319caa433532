"""What the driver makes of an error of a real PostgreSQL."""

import pytest
import servers

from .._driven.steps import explain


@pytest.mark.fetched
def test_postgres_answers_that_a_database_takes_no_connections(driven):
    """That happens before any request."""
    store = driven(servers.postgres(), kind="postgres", user="tester", database="template0")
    assert explain(store.probe).startswith('a answers with an error: database "template0" is not')
