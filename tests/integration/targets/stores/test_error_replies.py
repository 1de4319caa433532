"""A driver tells a server that answers with an error from one that does not answer."""

import math

import pytest
import servers

from straybit.targets.compose.evidence.login_errors import explain_login
from straybit.targets.stores.catalog import KINDS, usual_kind
from straybit.targets.stores.http import StatusError


def explain(driver):
    with pytest.raises(OSError) as failure:
        driver.require_login()
    return explain_login("db", driver.settings, {"a": failure.value})


@pytest.mark.parametrize("kind", sorted(set(map(usual_kind, KINDS))))
def test_a_closed_port_is_no_answer(driven, kind):
    """That holds for every driver."""
    store = driven(("127.0.0.1", servers.free_port()), kind=kind)
    assert explain(store.probe).startswith("a does not answer on port")


def test_redis_answers_that_its_primary_is_down(driven, valkey):
    """The error has the server's words."""
    valkey.config_set("replica-serve-stale-data", "no")
    valkey.replicaof("127.0.0.1", servers.free_port())
    message = explain(driven(valkey.address, kind="redis").probe)
    assert message.startswith("a answers with an error: ")
    assert "Link with MASTER is down" in message


def test_a_late_error_is_quoted(driven):
    """It is no timeout, even if it has used up the time."""
    driver = driven(("127.0.0.1", servers.free_port()), kind="etcd").probe
    error = driver._translate(StatusError(503, "no leader"), began=-math.inf)
    assert str(error) == "no leader"


@pytest.mark.fetched
def test_postgres_answers_that_a_database_takes_no_connections(driven):
    """That happens before any request."""
    store = driven(servers.postgres(), kind="postgres", user="tester", database="template0")
    assert explain(store.probe).startswith('a answers with an error: database "template0" is not')
