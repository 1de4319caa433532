"""A snapshot of Consul restores its keys."""

import json

import pytest
from drafting import PASSWORD

from .._live.backups import expect_suggestion_to_work

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_the_suggested_commands_work(project):
    """The new server takes the same token, since that is in its configuration."""
    acl = {"enabled": True, "default_policy": "deny", "tokens": {"master": PASSWORD}}
    node = {
        "image": "straybit-store:consul",
        "command": "agent -server -bootstrap-expect 1 -client 0.0.0.0",
        "environment": {
            "CONSUL_LOCAL_CONFIG": json.dumps({"acl": acl, "disable_update_check": True}),
            "CONSUL_HTTP_TOKEN": PASSWORD,
        },
        "volumes": ["data:/consul/data"],
    }
    expect_suggestion_to_work(project, {"db": node}, fill=[["consul", "kv", "put", "a", "b"]])
