"""The facts about versions of Consul that are newer than that of the live tests."""

import re

import pytest

from straybit.stores.catalog import known_stores

(CONSUL,) = (store for store in known_stores() if store.kind == "consul")


@pytest.mark.parametrize(
    ("result", "expected"),
    [
        ("FAILED: storage corruption", ["log-checksum"]),
        ("FAILED: in-flight corruption", ["log-checksum"]),
        ("OK", []),
    ],
)
def test_only_a_failure_of_the_verifier_is_a_detection(result, expected):
    """See https://developer.hashicorp.com/consul/docs/agent/wal-logstore/monitoring."""
    line = f"agent.raft.logstore: verification checksum {result}"
    checks = [name for name, pattern in CONSUL.checks.items() if re.search(pattern, line)]
    assert checks == expected
