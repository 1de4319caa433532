"""The S3 endpoints of a user's system."""

from straybit.chaos.workload.endpoints import S3Endpoint, S3Endpoints


def test_every_instance_behind_an_endpoint_counts_as_a_server():
    """Replicas of replicas count, and services that no request can reach do not."""
    endpoints = S3Endpoints()
    endpoints.add(S3Endpoint(service="lb", link="test:lb", url="", keys=("", ""), region=""))
    calls = [("lb", "a"), ("a", "b"), ("b", "a"), ("web", "lb"), ("web", "db")]
    endpoints.count_servers(calls, ["lb", "a", "a", "b", "web", "db"])
    assert endpoints.server_count == 4
