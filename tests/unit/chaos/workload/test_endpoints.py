"""The S3 endpoints of a user's system."""

import itertools
from unittest.mock import Mock

import pytest

from straybit.chaos.workload.endpoints import S3Endpoint, S3Endpoints
from straybit.chaos.workload.s3_clients import Reply


def test_every_instance_behind_an_endpoint_counts_as_a_server():
    """Replicas of replicas count, and services that no request can reach do not."""
    endpoints = S3Endpoints()
    endpoints.add(S3Endpoint(service="lb", link="test:lb", url="", keys=("", ""), region=""))
    calls = [("lb", "a"), ("a", "b"), ("b", "a"), ("web", "lb"), ("web", "db")]
    endpoints.count_servers(calls, ["lb", "a", "a", "b", "web", "db"])
    assert endpoints.server_count == 4
    assert endpoints.upstreams == {"lb": ["a", "b"]}


@pytest.mark.parametrize("unready", [0, 1, 2, 3, None])
def test_every_server_must_take_an_upload(monkeypatch, unready):
    """Four servers take turns, so uploads that alternate with reads would meet only two."""
    servers = itertools.cycle(range(4))
    stored = {}

    def put(bucket, key, body):
        stored[key] = body
        return Reply(False, 503, "SlowDownWrite") if next(servers) == unready else Reply(True)

    def get(bucket, key):
        next(servers)
        return Reply(True, body=stored[key])

    s3 = Mock(put=put, get=get, create_bucket=lambda _: Reply(True))
    endpoints = S3Endpoints()
    endpoints.add(S3Endpoint(service="lb", link="test:lb", url="", keys=None, region=""))
    endpoints.server_count = 4
    monkeypatch.setattr(endpoints, "connect", lambda *_: s3)

    expected = [] if unready is None else ["put through lb failed: 503 SlowDownWrite"]
    problems = endpoints.probe_every_server(["lb"])
    assert [(problem.node, str(problem)) for problem in problems] == [
        ("lb", one) for one in expected
    ]
