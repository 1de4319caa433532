"""The remedy that a failure of OpenSearch names turns its drafted test green."""

import pytest

from .durability import tell_async_from_request

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]


def test_a_power_failure_tells_async_from_request(project):
    """The node has the security plugin, so the driver needs TLS and a login."""
    tell_async_from_request(project, "opensearch-alone")
