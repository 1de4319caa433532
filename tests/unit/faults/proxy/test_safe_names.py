"""The host names under which the proxy's API answers."""

import pytest

from straybit_faults.proxy.address import is_safe_name


@pytest.mark.parametrize("server", ["127.0.0.1", "::1"])
def test_a_server_on_loopback_answers_to_names_that_no_web_page_has(server):
    """A server on loopback accepts host names without a dot,
    which containers use to call each other.
    """
    assert is_safe_name("toxiproxy", server)
    assert is_safe_name("my_app-proxy-1", server)
    assert not is_safe_name("evil.example", server)
    assert not is_safe_name("", server)


@pytest.mark.parametrize("server", ["0.0.0.0", "10.0.0.3", "::"])
def test_a_server_beyond_loopback_answers_to_any_name(server):
    """A server that listens beyond loopback accepts any host name,
    since it can be reached directly anyway.
    """
    assert is_safe_name("proxy.staging.svc.cluster.local", server)
